/** Values that callbacks throw, and that break code which expects an ordinary `Error`. */

function refuse(): never {
  throw new Error('this value cannot be read')
}

function createRevokedProxy(): object {
  const { proxy, revoke } = Proxy.revocable({}, {})
  revoke()
  return proxy
}

function createCycle(): Error {
  const error = new Error('its own cause')
  error.cause = error
  return error
}

/** Pairs of a description and a function that creates the value, for `test.each`. */
export const ODD_THROWN_VALUES: readonly (readonly [string, () => unknown])[] = [
  ['undefined', () => undefined],
  ['null', () => null],
  ['a symbol', () => Symbol('thrown')],
  ['a bigint', () => 1n],
  ['an object without a prototype', () => Object.create(null)],
  ['an object whose toString throws', () => ({ toString: refuse, [Symbol.toPrimitive]: refuse })],
  [
    'an error whose getters throw',
    () =>
      Object.defineProperties(new Error(), {
        stack: { get: refuse },
        message: { get: refuse },
        name: { get: refuse },
        code: { get: refuse },
        cause: { get: refuse },
      }),
  ],
  ['a revoked proxy', createRevokedProxy],
  ['an error that is its own cause', createCycle],
  ['an error with a message of 2 MB', () => new Error('😀'.repeat(500_000))],
]
