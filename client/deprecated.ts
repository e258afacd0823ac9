/** Internals that version 0.1 exported. They stay available for programs written for it. */

import * as internal from './internal.js'

/** @deprecated Use `codec.encode(value)`, or `client.kv.withCodec(codec)`. */
export const encodeValue = internal.encodeValue

/** @deprecated Internal. Options take milliseconds. */
export const goDurationMs = internal.goDurationMs

/** @deprecated Internal. Pass a signal to your own generator. */
export const leavable = internal.leavable

/** @deprecated Internal. `lease.grant()` chooses an id by itself. */
export const randomId = internal.randomId

/** @deprecated Use `json(schema)`, or call the schema itself. */
export const schemaCheck = internal.schemaCheck

/** @deprecated Use Node's `EventEmitter`. */
export const TypedEvents = internal.TypedEvents
/** @deprecated Use Node's `EventEmitter`. */
export type TypedEvents<Events extends object> = internal.TypedEvents<Events>
