// Loads the runtime's modules in one VM or room. They are CommonJS, which both engines can load without waiting.

/**
 * @param {(file: string) => (require: Function, module: object) => void} compile returns a file of this folder as a function
 * @param {typeof import("./environment.js")} environment
 */
module.exports = function boot(compile, environment) {
  /** @type {Map<string, unknown>} */
  const loaded = new Map([["environment.js", environment]]);

  /** @param {string} path */
  function load(path) {
    const file = path.slice("./".length);
    if (!loaded.has(file)) {
      const module = { exports: {} };
      compile(file)(load, module);
      loaded.set(file, module.exports);
    }
    return loaded.get(file);
  }
  return load("./entries.js");
};
