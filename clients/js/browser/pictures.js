// @ts-check
/** Screenshots for the docs and for a look at the pages. No test compares them. */

import { join } from "node:path";

/**
 * Saves a screenshot in the directory of the variable PICTURES, if that is set.
 * @param {import("playwright-core").Page} page @param {string} name
 * @param {import("playwright-core").PageScreenshotOptions} [options]
 */
export async function savePicture(page, name, options) {
  if (process.env.PICTURES) await page.screenshot({ path: join(process.env.PICTURES, name), ...options });
}
