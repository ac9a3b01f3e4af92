// The workload `script` on Nakama: a purchase with a score. `cards.lua` creates the leaderboard.

/**
 * @param {{ userId: string, username: string }} context
 * @param {unknown} _logger
 * @param {Record<"walletUpdate" | "leaderboardRecordWrite", (...values: unknown[]) => unknown>} nakama
 */
function buyWithScore(context, _logger, nakama) {
  nakama.walletUpdate(context.userId, { coins: -1, Ember: 1 }, { reason: "stall" }, true);
  nakama.leaderboardRecordWrite("packs", context.userId, context.username, 1);
  return "Ember";
}

/** @type {(context: unknown, logger: unknown, nakama: unknown, initializer: { registerRpc: Function }) => void} */
// eslint-disable-next-line @typescript-eslint/no-unused-vars -- Nakama calls it by its name.
function InitModule(_context, _logger, _nakama, initializer) {
  initializer.registerRpc("buy_with_score", buyWithScore);
}
