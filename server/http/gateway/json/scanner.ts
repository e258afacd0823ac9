/**
 * Splits one JSON value into tokens as its bytes arrive. `JSON.parse` would round 64-bit numbers,
 * hide duplicate fields and block on large input. Errors have the texts of Go's `encoding/json`.
 */

import { RpcError, Status } from '../../../../client/wire/status.js'

/** Maximum depth of objects and arrays, as in Go. */
const NESTING_MAX = 10_000

/** A bracket, string, number or literal. Commas and colons are not reported. */
export interface Token {
  /** The bytes as sent, one in each character. */
  readonly text: string
  /** Counted from 1, and from the start of the value. */
  readonly line: number
  readonly column: number
}

/** The states of the scanner, and how an error describes each. */
const CONTEXTS = {
  value: 'looking for beginning of value',
  key: 'looking for beginning of object key string',
  afterKey: 'after object key',
  afterField: 'after object key:value pair',
  afterItem: 'after array element',
  string: 'in string literal',
  escape: 'in string escape code',
  hex: 'in \\u hexadecimal character escape',
  literal: 'in literal',
  sign: 'in numeric literal',
  point: 'after decimal point in numeric literal',
  e: 'in exponent of numeric literal',
  exponentSign: 'in exponent of numeric literal',
  // A number may end in these states.
  zero: '',
  integer: '',
  fraction: '',
  exponent: '',
}
type State = keyof typeof CONTEXTS

/** The next state in a number. `1` stands for the digits 1 to 9. */
const NUMBER_STEPS: { readonly [From in State]?: Readonly<Record<string, State>> } = {
  value: { '-': 'sign', 0: 'zero', 1: 'integer' },
  sign: { 0: 'zero', 1: 'integer' },
  zero: { '.': 'point', e: 'e', E: 'e' },
  integer: { 0: 'integer', 1: 'integer', '.': 'point', e: 'e', E: 'e' },
  point: { 0: 'fraction', 1: 'fraction' },
  fraction: { 0: 'fraction', 1: 'fraction', e: 'e', E: 'e' },
  e: { '+': 'exponentSign', '-': 'exponentSign', 0: 'exponent', 1: 'exponent' },
  exponentSign: { 0: 'exponent', 1: 'exponent' },
  exponent: { 0: 'exponent', 1: 'exponent' },
}
const LITERALS: Readonly<Record<string, string>> = { t: 'true', f: 'false', n: 'null' }
/** Printable ASCII other than the quote and the backslash. */
const PLAIN_TEXT = /[ !#-[\]-~]+/y

/** Creates the error for a request that cannot be decoded. */
export function invalidJson(details: string): RpcError {
  return new RpcError(Status.INVALID_ARGUMENT, details)
}

/** Checks the syntax of one value, and reports its tokens. */
export class JsonScanner {
  readonly #onToken: (token: Token) => void
  /** The closing brackets of the open objects and arrays. */
  readonly #closers: string[] = []
  #state: State = 'value'
  #mayClose = false
  #isKey = false
  #hexDigitsLeft = 0
  #literal = ''
  #input = ''
  #at = 0
  /** Where the unfinished token starts in `#input`; undefined between tokens. */
  #tokenStart: number | undefined
  /** The part of the unfinished token that arrived with earlier input. */
  #earlierText = ''
  #tokenColumn = 0
  #line = 1
  #column = 0
  /** Whether the value is complete. */
  isDone = false

  constructor(onToken: (token: Token) => void) {
    this.#onToken = onToken
  }

  /** Whether anything other than white space has arrived. */
  get hasStarted(): boolean {
    return this.#tokenColumn > 0
  }

  /** Reads up to the end of the value. Returns the number of bytes read. @throws {RpcError} */
  write(bytes: Buffer): number {
    const input = bytes.toString('latin1')
    this.#input = input
    while (this.#at < input.length && !this.isDone) {
      PLAIN_TEXT.lastIndex = this.#at
      if (this.#state === 'string' && PLAIN_TEXT.test(input)) {
        this.#column += PLAIN_TEXT.lastIndex - this.#at
        this.#at = PLAIN_TEXT.lastIndex
        continue
      }
      // Columns count characters, so the continuation bytes of UTF-8 are left out.
      if ((bytes[this.#at]! & 0xc0) !== 0x80) this.#column++
      const char = input[this.#at++]!
      if (this.#tokenStart === undefined) this.#readBetweenTokens(char)
      else this.#readInToken(char)
    }
    if (this.#tokenStart !== undefined) {
      this.#earlierText = this.#text
      this.#tokenStart = 0
    }
    const count = this.#at
    this.#at = 0
    return count
  }

  /** Handles the end of the input. @throws {RpcError} if it lies within the value. */
  end(): void {
    if (!this.isDone && CONTEXTS[this.#state] === '') this.#endValue(this.#text)
    if (!this.isDone && this.hasStarted) throw invalidJson('unexpected EOF')
  }

  /** The unfinished token, including the current character. */
  get #text(): string {
    return this.#earlierText + this.#input.slice(this.#tokenStart, this.#at)
  }

  #readBetweenTokens(char: string): void {
    if (' \n\t\r'.includes(char)) {
      if (char === '\n' && this.hasStarted) this.#line++
      if (char === '\n' || !this.hasStarted) this.#column = 0
      return
    }
    const state = this.#state
    const isClosing = this.#mayClose && char === this.#closers.at(-1)
    this.#mayClose = false
    this.#tokenColumn = this.#column
    this.#isKey = state === 'key' && !isClosing
    if (isClosing) this.#endValue(this.#closers.pop()!)
    else if (state === 'value' || (state === 'key' && char === '"')) this.#startValue(char)
    else if (state === 'afterKey' && char === ':') this.#state = 'value'
    else if (state === 'afterField' && char === ',') this.#state = 'key'
    else if (state === 'afterItem' && char === ',') this.#state = 'value'
    else this.#fail(char)
  }

  #startValue(char: string): void {
    if (char === '{' || char === '[') {
      if (this.#closers.push(char === '{' ? '}' : ']') > NESTING_MAX)
        this.#fail(char, 'exceeded max depth')
      this.#state = char === '{' ? 'key' : 'value'
      this.#mayClose = true
      this.#emit(char)
      return
    }
    this.#tokenStart = this.#at - 1
    this.#literal = LITERALS[char] ?? ''
    if (char === '"') this.#state = 'string'
    else if (this.#literal !== '') this.#state = 'literal'
    else this.#state = findNumberStep('value', char) ?? this.#fail(char)
  }

  #readInToken(char: string): void {
    if (this.#state === 'literal') this.#readInLiteral(char)
    else if (this.#state in NUMBER_STEPS) this.#readInNumber(char)
    else this.#readInString(char)
  }

  #readInString(char: string): void {
    if (this.#state === 'escape') {
      if (!'"\\/bfnrtu'.includes(char)) this.#fail(char)
      this.#state = char === 'u' ? 'hex' : 'string'
      this.#hexDigitsLeft = 4
    } else if (this.#state === 'hex') {
      if (!/[\da-f]/i.test(char)) this.#fail(char)
      if (--this.#hexDigitsLeft === 0) this.#state = 'string'
    } else if (char === '"') this.#endValue(this.#text)
    else if (char === '\\') this.#state = 'escape'
    else if (char < ' ') this.#fail(char)
  }

  #readInLiteral(char: string): void {
    const literal = this.#literal
    const expected = literal[this.#text.length - 1]
    if (char !== expected) this.#fail(char, `in literal ${literal} (expecting '${expected}')`)
    if (this.#text === literal) this.#endValue(literal)
  }

  #readInNumber(char: string): void {
    const next = findNumberStep(this.#state, char)
    if (next !== undefined) {
      this.#state = next
      return
    }
    if (CONTEXTS[this.#state] !== '') this.#fail(char)
    this.#endValue(this.#text.slice(0, -1))
    if (!this.isDone) this.#readBetweenTokens(char)
  }

  #endValue(text: string): void {
    const closer = this.#closers.at(-1)
    this.#state = this.#isKey ? 'afterKey' : closer === '}' ? 'afterField' : 'afterItem'
    this.#mayClose = !this.#isKey
    this.isDone = closer === undefined
    this.#earlierText = ''
    this.#tokenStart = undefined
    this.#emit(text)
  }

  #emit(text: string): void {
    this.#onToken({ text, line: this.#line, column: this.#tokenColumn })
  }

  #fail(char: string, context = CONTEXTS[this.#state]): never {
    const isOtherEncoding = this.#line === 1 && this.#column <= 2 && '\xef\xfe\xff\0'.includes(char)
    const hint = isOtherEncoding ? ': send UTF-8 without a byte order mark, not UTF-16' : ''
    throw invalidJson(`invalid character '${escapeLikeGo(char)}' ${context}${hint}`)
  }
}

function findNumberStep(state: State, char: string): State | undefined {
  return NUMBER_STEPS[state]![char >= '1' && char <= '9' ? '1' : char]
}

function escapeLikeGo(char: string): string {
  const letter = "abfnrtv\\'"["\x07\b\f\n\r\t\v\\'".indexOf(char)]
  if (letter !== undefined) return `\\${letter}`
  if (/[ -~\xa1-\xac\xae-\xff]/.test(char)) return char
  return `${char < '\x80' ? '\\x' : '\\u00'}${char.charCodeAt(0).toString(16).padStart(2, '0')}`
}
