/** Each publication changes it. */
export const VERSION = 1;
