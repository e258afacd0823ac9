/** Declares the module `#dashboard-page`, which `scripts/dashboard-page.mjs` writes. */

/** The files of the page by their relative path, compressed with gzip and encoded as Base64. */
export declare const PAGE_FILES: ReadonlyMap<string, string>
