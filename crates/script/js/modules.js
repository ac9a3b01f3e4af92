// Modules with their members, and the game's part in the kit.

const { declare, functions, snakeCase } = require("./declarations.js");
const { isDeclaring, isLenient } = require("./environment.js");
const { listErrors } = require("./errors.js");

/** @typedef {{ name: string }} MessageType */

/** Each function that `every` has got, with an error that has the line of that call. @type {Map<unknown, Error>} */
const schedules = new Map();

/** @type {(kind: string) => (request: MessageType, reply: MessageType, run: Function, options?: object) => object} */
const member = (kind) => (request, reply, run, options) => ({ ...options, kind, request: request.name, reply: reply.name, run });

/** @param {MessageType} request @param {MessageType} reply @param {object} options @param {Function} run */
function gmFunction(request, reply, options, run) {
  return member("function")(request, reply, run, { function: options });
}

/** @param {string | { cron: string, zone: string }} schedule @param {Function} run */
function every(schedule, run) {
  if (isDeclaring) schedules.set(run, new TypeError("a schedule runs only as a member of a module; move `every` into one"));
  return { kind: "job", run, ...(typeof schedule === "string" ? { schedule } : { schedule: schedule.cron, zone: schedule.zone }) };
}

/** Nothing would show that a schedule outside a module never runs. */
function checkSchedules() {
  for (const run of functions.values()) schedules.delete(run);
  for (const error of isLenient ? [] : schedules.values()) throw error;
}

/** @param {string} name @param {{ errors?: any, pushes?: MessageType[] }} options @param {Record<string, any>} members */
function declareModule(name, { errors = {}, pushes = [], ...options }, members) {
  const listed = Object.entries(members).map(([key, member]) => ({ key, member: { ...member, name: `${name}.${snakeCase(key)}` } }));
  const declaration = { ...options, name, errors: listErrors(errors), pushes: pushes.map((type) => type.name), members: listed.map(({ member }) => member) };

  declare("modules", declaration, Object.fromEntries(listed.map(({ member }) => [member.name, member.run])));
  return Object.fromEntries(listed.map(({ key, member }) => [key, { name: member.name }]));
}

/** @param {Record<string, Function>} all */
function hooks(all) {
  for (const [name, run] of Object.entries(all)) declare("hooks", { name }, { [`hook ${name}`]: run });
}

/** @param {string[]} names */
function counters(names) {
  if (!Array.isArray(names)) throw new TypeError("counters: expected a list of names");
  for (const name of names) declare("counters", name);
}

const api = {
  module: declareModule,
  handler: member("handler"),
  once: member("once"),
  view: member("view"),
  sharedView: member("shared_view"),
  action: member("action"),
  gmFunction,
  every,
  hooks,
  counters,
};

module.exports = { api, checkSchedules };
