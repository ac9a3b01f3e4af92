// The server serves linkstead.js beside these files. This file points the type checker to its source.
export * from "../../../../clients/js/linkstead.js";
