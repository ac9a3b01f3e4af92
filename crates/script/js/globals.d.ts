
// The globals of the web that scripts have.

declare function structuredClone<T>(value: T): T;
declare function atob(base64: string): string;
declare function btoa(latin1: string): string;

/** In a transaction and in the rules of a match, a rerun gets the same values. */
declare const crypto: {
  getRandomValues<T extends ArrayBufferView>(array: T): T;
  randomUUID(): `${string}-${string}-${string}-${string}-${string}`;
};

declare class TextEncoder {
  readonly encoding: "utf-8";
  encode(text?: string): Uint8Array<ArrayBuffer>;
}

declare class TextDecoder {
  constructor(label?: "utf-8" | "utf8", options?: { fatal?: boolean; ignoreBOM?: boolean });
  readonly encoding: "utf-8";
  decode(bytes?: ArrayBufferView | ArrayBuffer): string;
}

declare class URLSearchParams {
  constructor(parameters?: string | Record<string, string> | Iterable<readonly [string, string]>);
  readonly size: number;
  append(name: string, value: string): void;
  delete(name: string, value?: string): void;
  get(name: string): string | null;
  getAll(name: string): string[];
  has(name: string, value?: string): boolean;
  set(name: string, value: string): void;
  sort(): void;
  forEach(visit: (value: string, name: string) => void): void;
  entries(): IterableIterator<[string, string]>;
  keys(): IterableIterator<string>;
  values(): IterableIterator<string>;
  [Symbol.iterator](): IterableIterator<[string, string]>;
}

declare class URL {
  static canParse(url: string | URL, base?: string | URL): boolean;
  static parse(url: string | URL, base?: string | URL): URL | null;
  constructor(url: string | URL, base?: string | URL);
  href: string;
  readonly origin: string;
  protocol: string;
  username: string;
  password: string;
  host: string;
  hostname: string;
  port: string;
  pathname: string;
  search: string;
  readonly searchParams: URLSearchParams;
  hash: string;
  toJSON(): string;
}

/** Only the rules of a room have it. */
declare namespace WebAssembly {
  function instantiate(bytes: Uint8Array, imports?: object): Promise<{ instance: { readonly exports: Record<string, unknown> } }>;
}

// TypeScript's basic library declares these, and a project cannot leave them out.

interface String {
  /** @deprecated Scripts cannot sort by a locale, so this throws. Compare with `<` and `>`. */
  localeCompare(other: string, locales?: unknown, options?: unknown): { "scripts have no localeCompare": never };
}

declare namespace Intl {
  interface Collator {
    /** @deprecated Scripts cannot sort by a locale. Compare with `<` and `>`. */
    compare(one: string, other: string): { "scripts have no Intl.Collator": never };
  }
}
