// The server serves login.js beside these files. This file points the type checker to its source.
export * from "../../../../clients/js/login.js";
