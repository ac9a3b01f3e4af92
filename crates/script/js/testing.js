// Adds to runtime.js what only tests and simulations use: stand-ins for `fetch`, the options of a bot's request, and
// the calls of the test kit.

/**
 * @param {any} entries those of runtime.js, which it changes
 * @param {{ isDated: boolean }} options
 */
// eslint-disable-next-line @typescript-eslint/no-unused-vars -- Rust calls it.
function create(entries, { isDated }) {
  const { api, begin, functions, load } = entries;

  let isLoaded = false;
  /** @param {Function} bundle */
  entries.load = (bundle) => {
    load(bundle);
    isLoaded = true;
  };

  /** @type {(origin: string, answer: Function) => void} */
  api.standIn = (origin, answer) => {
    if (isLoaded) throw new Error("declare a stand-in at the top level of a file");
    if (!/^https?:\/\/[a-z\d.:[\]-]+$/.test(origin)) throw new TypeError(`${origin} is no origin such as https://api.example.com`);
    if (typeof answer !== "function") throw new TypeError(`the stand-in of ${origin} needs a function`);
    if (functions.has(`stand-in ${origin}`)) throw new Error(`the stand-in of ${origin} is declared twice`);
    functions.set(`stand-in ${origin}`, answer);
  };

  /** Takes and returns JSON. @type {(origin: string, request: string) => string | undefined} */
  entries.standIn = (origin, request) => {
    const answer = functions.get(`stand-in ${origin}`);
    return answer && entries.toJson(answer(JSON.parse(request)));
  };

  /** @type {(key: string, value: any) => void} */
  entries.begin = (key, value) => {
    if (key !== "bot") return begin(key, value);

    // Only the round sees the bot.
    const round = functions.get(key);
    functions.set(key, (/** @type {any} */ bot) => {
      const { request } = bot;
      /** @type {(protocol: any, message: any, options: any) => Promise<any>} */
      bot.request = (protocol, message, options = {}) => {
        entries.checkOptions(options, ["resend"]);
        const name = [typeof protocol === "string" ? protocol : protocol.name, options.resend ?? isDated];
        return request.call(bot, { name }, message);
      };
      functions.set(key, round);
      return round(bot);
    });
    begin(key, value);
  };

  /** Tags the values that JSON lacks. The test kit has the same pair of functions. @type {(key: string, value: any) => any} */
  function pack(_key, value) {
    if (typeof value === "bigint") return { $bigint: `${value}` };
    if (typeof value === "number" && !Number.isFinite(value)) return { $number: `${value}` };
    if (value instanceof Uint8Array) return { $bytes: [...value] };
    return value instanceof Map ? { $map: [...value] } : value;
  }
  /** @type {(key: string, value: any) => any} */
  function unpack(_key, value) {
    if (typeof value !== "object" || !value) return value;
    if (value.$bigint) return BigInt(value.$bigint);
    if (value.$number) return Number(value.$number);
    if (value.$map) return new Map(value.$map);
    if (value.$bytes) return new Uint8Array(value.$bytes);
    return "$undefined" in value ? undefined : value;
  }

  /** @param {unknown} result */
  entries.testResult = (result) => JSON.stringify(result === undefined ? [] : [result], pack);
  /** Makes one call of a transaction. @param {string} call */
  entries.testCall = (call) => {
    functions.set("the test", (/** @type {any} */ tx) => tx.call(...JSON.parse(call, unpack)));
    return entries.testResult(entries.call("the test"));
  };
}
