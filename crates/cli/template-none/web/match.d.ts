// The server serves match.js beside these files. This file points the type checker to its source.
export * from "../../../../clients/js/match.js";
