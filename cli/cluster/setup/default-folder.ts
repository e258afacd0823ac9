/** The default of `--dir`. Every command loads this file, so it imports nothing. */

/** Where `conclave init` writes, unless `--dir` names another folder. */
export const DEFAULT_FOLDER = 'conclave-cluster'
