// The server serves the client of views beside these files. This file points the type checker to its source.
export * from "../../../clients/js/view.js";
