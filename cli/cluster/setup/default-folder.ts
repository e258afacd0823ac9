/** The defaults of `--dir` and `--days`. Every command loads this file, so it imports nothing. */

/** Where `conclave init` writes, unless `--dir` names another folder. */
export const DEFAULT_FOLDER = 'conclave-cluster'

/** Days for which the certificates in a new folder are valid. */
export const DEFAULT_DAYS = 365
