/** Reads the limit on open files. */

let limit: number | undefined

/**
 * Returns the process's limit on open file descriptors (`ulimit -n`), or Infinity. Reads it only
 * once.
 */
export function getOpenFilesMax(): number {
  limit ??= readLimit()
  return limit
}

function readLimit(): number {
  const report = process.report as typeof process.report & { excludeNetwork: boolean }
  const { excludeNetwork } = report
  // Otherwise, the report would look up the host names of all open connections.
  report.excludeNetwork = true
  const { userLimits } = report.getReport() as {
    userLimits?: { open_files?: { soft: number | string } }
  }
  report.excludeNetwork = excludeNetwork
  const soft = Number(userLimits?.open_files?.soft)
  return Number.isNaN(soft) ? Number.POSITIVE_INFINITY : soft
}
