// The server serves view.js beside these files. This file points the type checker to its source.
export * from "../../../../clients/js/view.js";
