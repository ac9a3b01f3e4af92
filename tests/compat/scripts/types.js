// @ts-check
/** Loads the module that a server generates for the clients of its game. */

import { execFile } from "node:child_process";
import { promisify } from "node:util";

const CLIENT = new URL("../../../clients/js/", import.meta.url);

/** @param {string} server the path of its program @param {string} folder that of the game */
export async function importTypes(server, folder) {
  const { stdout } = await promisify(execFile)(server, ["types", "js"], { cwd: folder, maxBuffer: 16 * 1024 * 1024 });
  return import(`data:text/javascript,${encodeURIComponent(stdout.replaceAll('from "./', `from "${CLIENT}`))}`);
}
