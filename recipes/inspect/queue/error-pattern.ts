/**
 * Replaces the ids and addresses in an error with placeholders, so that errors with one cause are
 * equal. The time is linear: each expression has a bounded length, or starts only where a run of its
 * characters starts.
 */

const ID = '<id>'
const ADDRESS = '<address>'
const WHOLE_URL = /\b[a-z][a-z\d+]{0,20}:\/\/[^\s"'<>]*[^\s"'<>.,;:)]/gi
const URL_HOST = /:\/\/(?:[^/?#]*@)?([\p{L}\d_.-]*)/u

/** Parts that their form gives away, each with a text that it needs. Earlier ones contain later ones. */
const FORMS: readonly (readonly [hint: string, form: RegExp, placeholder: string])[] = [
  [
    '@',
    /<?(?<![\p{L}\p{M}\d._%+-])(?:\p{L}')?[\p{L}\p{M}\d._%+-]+@[\p{L}\p{M}\d.-]*[\p{L}\p{M}\d]>?/gu,
    '<mail>',
  ],
  [':', /\b\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(?:\.\d{1,9})?(?:Z|[+-]\d\d:\d\d)?/g, '<time>'],
  ['-', /[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}/gi, ID],
  ['.', /(?:::ffff:|\b)\d{1,3}(?:\.\d{1,3}){3}(?::\d{1,5})?\b/g, ADDRESS],
  // IPv6. Node appends the port without brackets.
  [
    ':',
    /\[?(?<![\w:])(?=[\da-f:]{0,34}::|(?:[\da-f]{1,4}:){7})[\da-f:]{2,44}[\da-f]\b(?:\](?::\d{1,5})?)?/gi,
    ADDRESS,
  ],
  // A host with its port, but not a source file with its line.
  [':', /(?<![\w.-])(?:localhost|[\w-]+\.[\w.-]*[a-z])(?<!\.[cm]?[jt]sx?):\d{2,5}\b/gi, ADDRESS],
  ['E', /\b(ENOTFOUND|EAI_AGAIN) [\w.-]+/g, `$1 ${ADDRESS}`],
]

/** A word that may be an id: it has a digit, or is long. `5.1.1` is one word. */
const CANDIDATE = /(?<![\w-])(?=[a-z_-]{0,7}\d|[\w-]{8})[\w-]+(?:\.\d+){0,3}/gi
/** Number of characters on each side of a word that tell what it is. */
const CONTEXT_CHARS = 24
/** What precedes a code. */
const BEFORE_CODE =
  /(?:code|status|errno|error|exception|exit|exited with|signal|sqlstate|hresult|version|http\/?|smtp)[\s:="'#[(-]{0,4}$/i
/** What precedes an id. */
const BEFORE_ID =
  /(?:[#/]|[a-z]I[dD]["':= ]{1,4}|\)=\()$|(?<![a-z])(?:id|ID|[Uu]ser|[Aa]ccount|[Cc]ustomer|[Tt]enant|[Oo]rder|[Ii]nvoice|[Pp]ayment|[Pp]roduct|[Jj]ob|[Tt]ask|[Ii]tem|[Pp]age|[Dd]ocument|[Ff]ile|[Rr]ecord|[Rr]ow|port)[ ="']{1,2}$|(?<![a-z])(?:id|ID)["':= ]{1,4}$/
/** A status of HTTP or SMTP, a dotted number, or a code such as `P2002`, `ORA-00942` or `42P01`. */
const CODE =
  /^(?:[1-5]\d\d(?:-[A-Za-z]+)?|(?:utf|sha|aes)-\d{1,3}|[\d-]+\.[\d.]+|[A-Z]{1,5}-?\d{1,5}|[A-Z]+_[A-Z_]*\d{0,4}|\d\d[A-Z]\d\d)$/
const UNIT = /^ ?(?:%|(?:ms|s|seconds?|minutes?|bytes?|[kKMG]i?B)\b)/

/**
 * Returns the error with `<id>`, `<mail>`, `<address>`, `<url>` and `<time>` in place of such parts.
 * Status codes, error codes and the host names of URLs stay.
 */
export function toErrorPattern(error: string): string {
  let text = error.includes('://') ? error.replace(WHOLE_URL, maskUrl) : error
  for (const [hint, form, placeholder] of FORMS)
    if (text.includes(hint)) text = text.replace(form, placeholder)
  return text.replace(CANDIDATE, (word, start: number) => {
    const end = start + word.length
    const before = text.slice(Math.max(0, start - CONTEXT_CHARS), start)
    return maskWord(word, before, text.slice(end, end + CONTEXT_CHARS))
  })
}

/** Keeps a host name, which tells whose service has failed, but no IP address. */
function maskUrl(url: string): string {
  const host = URL_HOST.exec(url)![1]!
  return /\p{L}/u.test(host) ? `<url>(${host.toLowerCase()})` : '<url>'
}

function maskWord(word: string, before: string, after: string): string {
  if (!/\d/.test(word)) return isGenerated(word) ? ID : word
  // `formatFailure` appends the code of an error in parentheses.
  const isAppended = before.endsWith(' (') && /^\)(?:;|$)/.test(after)
  const isCodePlace = before === '' || isAppended || BEFORE_CODE.test(before)
  if (isCodePlace && /^(?:-?[\d.]{1,6}|0x[\da-f]{1,8})$/i.test(word)) return word
  if (BEFORE_ID.test(before)) return ID
  if (CODE.test(word) || UNIT.test(after)) return word
  return isGenerated(word) ? ID : word.replace(/(?<![^_-])\d+(?![^_-])|(?<!\d)\d{5,}$/g, ID)
}

/** Whether a word has a part that is hexadecimal, or as irregular as random letters and digits. */
function isGenerated(word: string): boolean {
  if (/(?:^|[_-])(?:0x[\da-f]+|(?=\d*[a-f])[\da-f]{7,})(?:$|[_-])/i.test(word)) return true
  // Such as `cus_NffrFeUfNV2Hib`.
  if (/^[a-z]{2,5}_(?=[a-z]*[A-Z\d])[a-zA-Z\d]{14,}$/.test(word) && /\d|[A-Z]{2}/.test(word))
    return true
  return word.split(/[_-]/).some((part) => {
    const runs = part.match(/[A-Z]?[a-z]+|[A-Z]+|\d+/g)?.length ?? 0
    const numbers = part.match(/\d+/g)?.length ?? 0
    const isIrregular = runs >= Math.max(5, part.length / 2.7)
    return (
      part.length >= 8 &&
      (numbers >= 3 || (isIrregular && !/^[A-Z]?[a-z]+(?:[A-Z][a-z]+)*$/.test(part)))
    )
  })
}
