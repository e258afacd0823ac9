/** Reads PEM files, whatever their text encoding, line endings and indentation. */

/** One certificate, key or revocation list in a PEM file. */
export interface PemBlock {
  /** The text after `BEGIN`, such as `CERTIFICATE`. */
  readonly label: string
  readonly der: Buffer
}

/**
 * Returns the blocks of a file, and ignores the text between them.
 *
 * @throws {Error} if a block is incomplete or encrypted. The message never contains its content.
 */
export function parsePem(bytes: Buffer): PemBlock[] {
  // PEM is ASCII, so this also decodes UTF-16 and UTF-32.
  const text = bytes.toString('latin1').replaceAll('\0', '')
  return text
    .split('-----BEGIN ')
    .slice(1)
    .map((part) => {
      const [, label, body] = /^([A-Z0-9 ]{1,64})-----(.*?)-----END \1-----/s.exec(part) ?? []
      if (label === undefined || body === undefined)
        throw new Error('the file is incomplete: a BEGIN line has no matching END line')
      if (label.startsWith('ENCRYPTED') || body.includes('Proc-Type:'))
        throw new Error('the key is encrypted: remove its passphrase with openssl pkey')
      return { label, der: Buffer.from(body.replace(/\s/g, ''), 'base64') }
    })
}

/** Formats a block as OpenSSL expects it. */
export function formatPem({ label, der }: PemBlock): string {
  const lines = der.toString('base64').replace(/.{1,64}/g, '$&\n')
  return `-----BEGIN ${label}-----\n${lines}-----END ${label}-----\n`
}
