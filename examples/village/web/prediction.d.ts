// The server serves this part of the client beside these files. This file points the type checker to its source.
export * from "../../../clients/js/prediction.js";
