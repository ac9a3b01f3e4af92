// The server serves the JavaScript client beside these files. This file points the type checker to its source.
export * from "../../../clients/js/linkstead.js";
