/** Parts of the client that the recipes share. The package does not export this file. */

export { describeValue } from './describe-value.js'
export { invalidArgument } from './errors.js'
export { randomId } from './host/random.js'
export { stringifiable } from './kv/json-form.js'
export { checkOptions as checkOptionNames, checkSignal } from './kv/request-checks.js'
export { encodeValue, schemaCheck } from './kv/value-codec.js'
export { goDurationMs } from './options/go-duration.js'
export type { Known } from './options/known-names.js'
export { Fifo } from './pipeline/fifo.js'
export { isError, messageOf, readProperty, toError } from './thrown-value.js'
export { type Listener, TypedEvents } from './typed-events.js'
export { leavable } from './watch/iteration.js'
