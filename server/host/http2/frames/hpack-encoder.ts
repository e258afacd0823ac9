/** Encodes header fields as literals, which leave the remote side's HPACK table unchanged. */

/** Encodes a field that is not added to the table (RFC 7541, section 6.2.2). */
export function encodeLiteral(name: string, value: string): Buffer {
  const [nameBytes, valueBytes] = [Buffer.from(name, 'latin1'), Buffer.from(value, 'latin1')]
  return Buffer.concat([
    Buffer.from([0x00]),
    encodeLength(nameBytes.length),
    nameBytes,
    encodeLength(valueBytes.length),
    valueBytes,
  ])
}

/** Encodes an integer with seven bits in the first byte (RFC 7541, section 5.1). */
function encodeLength(value: number): Buffer {
  if (value < 127) return Buffer.from([value])
  const bytes = [127]
  let rest = value - 127
  for (; rest >= 128; rest = Math.floor(rest / 128)) bytes.push((rest % 128) | 128)
  return Buffer.from([...bytes, rest])
}
