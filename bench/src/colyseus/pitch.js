// The room of game.rs as a script. Shots are in the state, and are tested against each pawn, but no player sees them.

// eslint-disable-next-line @typescript-eslint/no-require-imports -- It is a bundle.
const { Empty, handler, match, module: declare } = require("linkstead");
const [Pawn, Pitch, Choice] = ["Pawn", "Pitch", "Choice"].map((name) => ({ name: `bench.${name}` }));

/** @typedef {{ x: number, y: number, heading: number, inputs: number }} Pawn */
/** @typedef {{ pawns: Pawn[], shots: Pawn[], hits: number }} Pitch */

const SHOTS = 0;
const SEATS = 10;
const PITCH_SIZE = 4096;
const STEPS = [[5, 2], [-2, 5], [-5, -2], [2, -5]];

/** @param {Pawn} pawn */
function move(pawn) {
  const step = STEPS[pawn.heading % STEPS.length];
  pawn.x = (pawn.x + step[0] + PITCH_SIZE) % PITCH_SIZE;
  pawn.y = (pawn.y + step[1] + PITCH_SIZE) % PITCH_SIZE;
}

const pitches = match("Pitch", { id: 951, state: Pitch, input: Choice, entity: Pawn, tickRate: 20, commit: "every_n" }, {
  init: () => ({
    pawns: Array.from({ length: SEATS }, (_, seat) => ({ x: 400 * seat, y: PITCH_SIZE / 2 })),
    shots: Array.from({ length: SHOTS }, (_, at) => ({ x: 80 * at, y: 70 * at, heading: at })),
  }),

  /** @param {unknown} _play @param {Pitch} pitch @param {number} seat @param {{ value: number }} heading */
  apply(_play, { pawns }, seat, { value }) {
    pawns[seat].heading = value;
    pawns[seat].inputs += 1;
  },

  /** @param {unknown} _play @param {Pitch} pitch */
  tick(_play, pitch) {
    pitch.pawns.forEach(move);
    for (const shot of pitch.shots) {
      move(shot);
      for (const pawn of pitch.pawns) if (Math.abs(shot.x - pawn.x) < 20 && Math.abs(shot.y - pawn.y) < 20) pitch.hits += 1;
    }
  },

  /** @param {Pitch} pitch @param {(id: number, pawn: Pawn) => void} show */
  view: ({ pawns }, show) => pawns.forEach((pawn, seat) => show(seat, pawn)),
});

declare("Rooms", { id: 950 }, {
  openRoom: handler(Choice, Empty, (/** @type {any} */ tx, /** @type {any} */ { value }) => {
    pitches.start(tx, `${value}`, { players: Array.from({ length: SEATS }, (_, seat) => `${value * SEATS + seat}`) });
  }),
});
