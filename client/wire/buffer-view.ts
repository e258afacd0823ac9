/** Creates Buffers that share memory. */

type ViewConstructor = new (memory: ArrayBufferLike, offset: number, length: number) => Buffer

/**
 * The constructor behind `Buffer.subarray`. It skips the conversions of the arguments, which take
 * longer than creating the view, and which V8 compiles into every caller.
 */
export const BufferView: ViewConstructor = Reflect.get(Buffer, Symbol.species)
