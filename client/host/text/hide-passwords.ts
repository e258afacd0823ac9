/** Keeps logins, query values, passwords and tokens out of messages and stored text. */

const HIDDEN = '***'
/** A text that still changes after this many passes is hidden as a whole. */
const PASSES_MAX = 5
/**
 * A URL from its `//`, or else from a query, up to white space or the next string of compact JSON.
 * Some JSON escapes each slash.
 */
const URL_REST = /(?:\/\\?\/|\?[\w.%[\]-]{1,64}=)\S*?(?=\s|","|$)/g
/** A `//` that a login may follow. A password can have a `/`, so a port may be the start of one. */
const LOGIN_START = /(?<=\/\\?\/)[^/:@]*[:@]/
/** The end of a text that has been cut, by us or by `util.inspect`. */
const CUT = /(?:…['";]?|['"`]\.\.\.)$/
/** A URL whose host is complete. */
const HOST = /^\/\/[^/:?]*(?::\d+)?[/?]|^\?/
/** What leads from a name to its value. */
const SEPARATORS = [
  /(?:\\?["'])?\]?[ \t]{0,8}=>?[ \t]{0,8}/, // name=value
  /:[ \t]{1,8}|:(?=["'])/, // name: value
  /\\?":[ \t]{0,8}|':[ \t]{0,8}(?=["'\d])/, // "name": value
  /(?<=(?:^|\s)--[\w-]{1,64}) (?!-|and -)/, // --name value
]
const SEPARATOR = `(?:${SEPARATORS.map(({ source }) => source).join('|')})`
/** The ends of the names whose values are secrets, with what leads to the value. */
const SECRET_NAMES = [
  new RegExp(`(?:password|passwd|pwd|passphrase|secret)${SEPARATOR}`, 'gi'),
  new RegExp(`(?<maybeNumber>token)${SEPARATOR}`, 'gi'),
  new RegExp(`(?:api|access|secret|private|account)[_-]?key${SEPARATOR}|api-key:`, 'gi'),
  new RegExp(`(?<header>authorization|cookie)(?:${SEPARATOR}|:|["'], ?(?=["']))`, 'gi'),
  /(?<maybeNumber>\w_(?:KEY|PASS)|(?:SECRET|PASSWORD|TOKEN)_\w{1,32})(?:=|\\?["']?: ?(?=\\?["']))/g,
  /\bBearer (?=[\w.~+/-]{0,256}\d)/g,
]
const BOOLEAN = /(?:true|false)(?![^\s&;,)\]}'"`\\.]|\.\S)/iy
/** Such as a fencing token, or a count. */
const NUMBER = /^\d{1,16}$/
/** ODBC quotes a value with braces. */
const QUOTE = /\\?["'`]|\{/y
/** The start of a list of texts. */
const LIST_START = /\[\s{0,16}(?=\\?["'`])/y
/** A value without quotes, up to white space or the next `name=`. */
const BARE_VALUE = /\S*?(?=\s|[&;][\w.-]{1,64}=|$)/y
/** The value of a header: a scheme such as `Basic`, and then one word or a list of `name=value`. */
const HEADER_VALUE = /(?:[a-z][\w-]{0,31} {1,8}(?=\S))?\S*(?:(?<=[,;]) [\w.-]{1,64}=\S*)*/iy
/** Secrets that can contain white space. The group is the part in front of the secret. */
const LONG_SECRETS = [
  // A password in a connection string: after another setting, or before a semicolon.
  /((?:; ?|,)(?:password|pwd) {0,8}= {0,8})(?![ "'`{]|\\["']|true\b|false\b)(?:[^;"'`\r\n]|["'`](?=\w))+/gi,
  /(\b(?:password|pwd) {0,8}= {0,8})(?![ "'`{]|\\["']|true\b|false\b)[^;=\r\n]{1,256}(?=;)/gi,
  // The login of a URL, unless a port ends the URL.
  /(:\/\/)[^\s/:@]{0,256}:(?!\d+\W)[^/@\r\n]{1,256}(?=@)/g,
  /()-----BEGIN [A-Z ]{0,16}PRIVATE KEY-----.*?(?:-----END [A-Z ]{0,32}-----|$)/gs,
]
/** Punctuation that belongs to the sentence around a value. */
const PUNCTUATION = /['"`)\]}.,;:]{1,3}$/

type Span = readonly [start: number, end: number]

/**
 * Replaces secrets in any text by `***`: the login and the query values of a URL, and the values of
 * names such as `password`, `token` or `Authorization`. `docs/reference/recipes/permissions.md` has
 * the whole rule. In a doubtful case, it hides more. Takes linear time, and leaves its own result as
 * it is.
 */
export function hidePasswords(text: string): string {
  // Where secrets overlap, hiding them can change how the rest reads.
  for (let before = text, passes = 0; passes < PASSES_MAX; passes++) {
    const after = hideOnce(before)
    if (after === before) return after
    before = after
  }
  return HIDDEN
}

function hideOnce(text: string): string {
  // All searches read the original, since hiding one secret can remove what marks another.
  const named = SECRET_NAMES.flatMap((names) => [...findNamedValues(text, names)])
  const spans = [...findInUrls(text), ...findLongSecrets(text), ...named].sort(([a], [b]) => a - b)
  let result = ''
  let position = 0
  for (const [start, end] of spans) {
    if (start >= end) continue
    if (start > position) result += text.slice(position, start) + HIDDEN
    position = Math.max(position, end)
  }
  return result + text.slice(position)
}

function* findInUrls(text: string): Generator<Span> {
  for (const { 0: url, index } of text.matchAll(URL_REST)) {
    const [at, login] = [url.lastIndexOf('@'), url.search(LOGIN_START)]
    if (login >= 0 && at > login) yield [index + login, index + at]
    else if (CUT.test(url) && !HOST.test(url)) yield [index + 2, index + url.search(CUT)]

    // A fragment with values is a query for the browser.
    const query = url.search(/\?|#[\w.-]*=/)
    if (query < 0) continue
    let start = index + query + 1
    for (const part of dropPunctuation(url.slice(query + 1)).split('&')) {
      yield [start + part.indexOf('=') + 1, start + part.length]
      start += part.length + 1
    }
  }
}

function* findNamedValues(text: string, names: RegExp): Generator<Span> {
  let end = 0
  for (const { 0: name, groups, index } of text.matchAll(names)) {
    let start = index + name.length
    if (start < end) continue
    start += readAt(LIST_START, text, start).length
    const quote = readAt(QUOTE, text, start).replace('{', '}')
    start += quote.length
    const boolean = readAt(BOOLEAN, text, start)
    if (boolean !== '' && text.startsWith(quote, start + boolean.length)) continue
    const value = quote
      ? text.slice(start, findClosingQuote(text, quote, start))
      : readAt(groups?.['header'] ? HEADER_VALUE : BARE_VALUE, text, start)
    end = start + value.length
    const secret = quote ? value : dropPunctuation(value)
    if (!groups?.['maybeNumber'] || !NUMBER.test(secret)) yield [start, start + secret.length]
  }
}

function* findLongSecrets(text: string): Generator<Span> {
  for (const pattern of LONG_SECRETS)
    for (const { 0: all, 1: lead, index } of text.matchAll(pattern))
      yield [index + lead!.length, index + dropPunctuation(all.trimEnd()).length]
}

/** Returns the end of the text if the quote stays open. */
function findClosingQuote(text: string, quote: string, start: number): number {
  // In JSON within JSON, each character of an escape is escaped again.
  const backslash = '\\'.repeat(quote.length)
  let i = start
  while (i < text.length && !text.startsWith(quote, i)) {
    if (text.startsWith(backslash, i)) i += backslash.length
    i += text[i] === '\\' ? quote.length : 1
  }
  return Math.min(i, text.length)
}

function readAt(pattern: RegExp, text: string, index: number): string {
  pattern.lastIndex = index
  return pattern.exec(text)?.[0] ?? ''
}

function dropPunctuation(text: string): string {
  return text.replace(PUNCTUATION, '')
}

/**
 * Shortens an invalid address, or a list of them, to what is safe to show. Since its form is unknown,
 * all that comes before the last `@` is left out, except for the first scheme, and so is a query.
 */
export function describeAddresses(addresses: string): string {
  return addresses.replace(/^([^:@]*:\/\/)?.*@/s, '$1…@').replace(/\?.*=.*/s, '?…')
}
