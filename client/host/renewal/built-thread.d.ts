/** Declares the module `#renewal-thread`, which `scripts/renewal-thread.mjs` writes. */

/** `thread-main.ts` and its imports as one script, which requires only Node's own modules. */
export declare const THREAD_SOURCE: string
