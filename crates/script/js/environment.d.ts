// What the provider or a room's worker gives the runtime.

import type { Calls } from "./calls.js";

export function host<Name extends keyof Calls>(name: Name, ...values: Parameters<Calls[Name]>): ReturnType<Calls[Name]>;
/** The functions of the kit, such as "wallet.grant". */
export const kitNames: string[];
/** Runs a function with a small stack. */
export function shallow<T>(work: () => T): T;

/** The rules of an open match replay with the results of their edition. Any other code is never lenient. */
export const isFirst: boolean;
/** The first or the second edition. */
export const isLenient: boolean;
/** False for a bundle of 1859de7. */
export const isCurrent: boolean;

/** The VM only lists and checks the declarations. */
export const isDeclaring: boolean;
export const isDevelopment: boolean;
