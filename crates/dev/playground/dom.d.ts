// The server serves the shared components beside these files. This file points the type checker to their source.
export * from "../../../clients/js/ui/dom.js";
