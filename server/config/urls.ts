/** URLs that members listen on and advertise. */

/** A parsed URL: a TCP address or the path of a Unix socket. */
export type MemberUrl =
  | { readonly scheme: 'http' | 'https'; readonly host: string; readonly port: number }
  | { readonly scheme: 'unix' | 'unixs'; readonly path: string }

/** The text is not a URL that a member can use. The message contains the reason and the text. */
export class InvalidUrlError extends Error {
  override readonly name = 'InvalidUrlError'
}

const HTTP_PORT = 80
const HTTPS_PORT = 443
const HAS_PORT = /:\d+\/?$/

/**
 * Parses `http://host:port` or `unix:///path`, and the same with `https` or `unixs`.
 *
 * The returned host is in lowercase. An IPv6 address is in its short form, with brackets.
 *
 * @throws {InvalidUrlError} for any other text.
 */
export function parseMemberUrl(text: string): MemberUrl {
  const isTls = isTlsUrl(text)
  const [, path] = /^unixs?:(?:\/\/)?(.+)$/i.exec(text) ?? []
  if (path !== undefined) return { scheme: isTls ? 'unixs' : 'unix', path }
  if (!URL.canParse(text))
    throw new InvalidUrlError(`"${text}" is not a URL: write http://host:port or unix:///path`)
  const { protocol, hostname, port, pathname, search, hash } = new URL(text)
  if (protocol !== 'http:' && protocol !== 'https:')
    throw new InvalidUrlError(`URL scheme must be http, https, unix, or unixs: ${text}`)
  if ((pathname !== '/' && pathname !== '') || search || hash)
    throw new InvalidUrlError(`URL must not contain a path: ${text}`)
  if (!HAS_PORT.test(text)) throw new InvalidUrlError(`missing port in address: ${text}`)
  const defaultPort = isTls ? HTTPS_PORT : HTTP_PORT
  return { scheme: isTls ? 'https' : 'http', host: hostname, port: Number(port || defaultPort) }
}

/** Whether a URL begins with `https:` or `unixs:`. */
export function isTlsUrl(text: string): boolean {
  return /^(https|unixs):/i.test(text)
}

/** Changes the scheme of a URL to the one without TLS. */
export function withoutTls(text: string): string {
  return text.replace(/^(http|unix)s:/i, '$1:')
}

/** Whether a host is written as an IPv4 address, or as an IPv6 address in brackets. */
export function isIpAddress(host: string): boolean {
  return /^\d{1,3}(\.\d{1,3}){3}$/.test(host) || host.startsWith('[')
}

/** The URLs on which a member listens. */
export type ListenUrls = Readonly<
  Record<`listen${'Client' | 'ClientHttp' | 'Metrics' | 'Peer'}Urls`, readonly string[]>
>

/** Returns the listen URLs to which the TLS settings for clients apply. */
export function listClientSideUrls(urls: ListenUrls): string[] {
  return [...urls.listenClientUrls, ...urls.listenClientHttpUrls, ...urls.listenMetricsUrls]
}

/** Removes users and passwords from a list of URLs. Members never use them, and print their URLs. */
export function withoutPasswords(urls: string): string {
  return urls.replace(/(https?:\/\/)(?:(?!:\/\/).)*@/gis, '$1')
}
