/** Keeps stack traces out of the data that a simulation stores. */

/**
 * Indents the frames of all stack traces in this process by two spaces instead of four.
 *
 * Queues and cron store the frames of a failure, and recognize them by V8's four spaces. Their
 * length depends on the path of the checkout and changes the timing of disks and network, so a seed
 * would not repeat on another machine. Reports still show the frames.
 */
export function keepStackTracesOutOfStore(): void {
  Error.prepareStackTrace = (error, frames) =>
    [Error.prototype.toString.call(error), ...frames].join('\n  at ')
}
