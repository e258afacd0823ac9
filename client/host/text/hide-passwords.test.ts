/** Which parts of a text count as secrets. */

import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { hidePasswords } from './hide-passwords.js'

const RUNS = { seed: 98, numRuns: 5_000 }

/** The secrets are between `«` and `»`. */
test.each([
  'postgres://«shop:s3cret»@db/shop',
  'redis://«:s3cret»@cache:6379',
  'ssh://«git»@host:22/repo',
  'amqp://«shop:a@b/c%2F:#»@broker, as ann@example.com says',
  'postgres://«a:12345/x»@db',
  'http://«host:8080/a»@b',
  'https://«u:p@h/?mail=a@b»&token=«x»',
  '{"url":"redis://«u:s3cret»@cache","mail":"a@b"}',
  'http://a/x,http://«u:s3cret»@b:2',
  "'https://api/v1?page=«7»&sig=«a=;#»&empty=&debug=«true»'.",
  'https://api/?«token» and https://app/#access_token=«x»&state=«y»',
  'jdbc:sqlserver://db;password=«s3cret»; caused by',
  'cut: postgres://«shop:s3/c»…',
  "'https://«key_1»'... 9 more characters",
  'GET /v1/users?access_token=«x»&page=«2» failed',
  'api.example/v1?key=«x»',
  '//«u:s3cret»@host',
  '{"url":"https:\\/\\/«u:s3cret»@host\\/a?b=«c»"}',
  'UID=a;PWD={«ab;x=y z»};Database=shop',
  'user[password]=«pw»&page=1',
  'host=db password=«pw» user=a',
  'PGPASSWORD=«a&b;c» psql',
  'Server=db;Pwd=«a,b»;Database=shop',
  'id=17&client_secret=«truely»&state=paid',
  'passwd = "«a \\" b»" and secret=\'«open quote»',
  '{"password":"«a b»","dbSecret": «17», "user":"ann"}',
  '"{\\"password\\":\\"«a \\\\\\" b»\\",\\"user\\":\\"ann\\"}"',
  "{ password: '«a b»', 'x-secret': '«c»' }",
  'X-Client-Secret: «abc»',
  'Command failed: mysql --password «abc» shop',
  'curl -H "Authorization: «Bearer sk_live»" https://api.example/',
  'proxy-authorization: «Basic YTpi» failed with 407',
  'Authorization: «Digest username="a", response="b»"\nAccept: */*',
  "{ authorization: [ '«Basic YTpi»' ], accept: 'a' }",
  'Cookie: «theme=dark; session=abc» was refused',
  "[ 'X-Auth', 'Bearer «eyJ0.eyJ.sig»' ]",
  'GITHUB_TOKEN=«ghp_a» AWS_SECRET_ACCESS_KEY=«a/b+c» AWS_REGION=eu ./deploy',
  'STRIPE_KEY=«sk» DB_PASS=«pw» npm start -- --token «abc»',
  '{"apiKey":"«a»","refresh_token":"«b»","private_key":"«c d»","key":"orders/7"}',
  'x-api-key: «abc»',
  'AccountName=shop;AccountKey=«abc==»;EndpointSuffix=example',
  'Server=db;User Id=sa;Password=«correct horse battery»;Encrypt=true',
  'Password=«correct horse»; User Id=sa',
  'Password=«correct horse»;',
  'jdbc:sqlserver://db:1433;password=«correct horse»',
  'redis:6379,password=«correct horse,ssl=true»',
  'postgres://«app:correct horse»@db/shop',
  'host=db password=«Xy7&kQ92zz» dbname=shop',
  'PGPASSWORD=«a;Troubadour» PGHOST=db psql',
  'curl -H Authorization:«Basic YTpi» -H x-api-key:«abc» https://api.example/',
  "[ 'Authorization', '«Basic YTpi»' ]",
  'SECRET_KEY_BASE=«abc» DB_PASSWORD_PROD=«abc» TOKEN_TTL=60',
  "{ STRIPE_KEY: '«sk»' }",
  'bad key «-----BEGIN RSA PRIVATE KEY-----\nMIIE\n-----END RSA PRIVATE KEY-----» in a.pem',
  "cannot open 'Server=db; Password = «it's a horse»' in time",
  'Server=db;Pwd=«correct horse»\n    at connect',
  'Server=db;Pwd=«correct horse»; caused by Error: refused',
])('hides the secrets of %s', (marked) => {
  const hidden = marked.replace(/«.*?»/gs, '***')
  expect(hidePasswords(marked.replace(/[«»]/g, ''))).toBe(hidden)
  expect(hidePasswords(hidden)).toBe(hidden)
})

const ORDINARY = [
  'checked=40;pass=38;fail=2;skipped=0',
  'bad row: id=17&has_password=false&state=paid',
  '{"isSecret":true,"hasPassword":"false"}',
  'password_length=8 secrets=3',
  'job=7; token=42 was rejected, TESTS_PASS=38, NO_SUCH_KEY: reports/2024.csv',
  'both --discovery-token and --discovery-endpoints must be set',
  '--token=41 fencingToken: 7, key=orders/7 idempotencyKey=a partition_key: 3 max_tokens=8',
  "Unexpected token '<', and the Bearer token is missing.",
  'SELECT a FROM b WHERE c=? AND d=? // see ann@example.com',
  'password authentication failed. Is it right?',
  "Could not acquire lock 'rotate-secret': the session expired.",
  'https://api/users/bob@example.com',
  'http://vault-secret:8200/v1/docs#intro',
  '    at run (file:///x/@scope/y.js:1:2)',
  'mailto:ann@example.com or http://host:80 for bob@example.com',
  'http://host:80/a/long/pa…',
]

const toText = (parts: readonly string[], minLength = 0) =>
  fc.array(fc.constantFrom(...parts), { minLength, maxLength: 12 }).map((all) => all.join(''))
const sentence = fc.array(fc.constantFrom(...ORDINARY), { maxLength: 3 }).map((a) => a.join(' '))
/** A secret starts and ends with `§`, which no other text has. */
const toSecret = (characters: string) => toText([...`§a1${characters}`]).map((text) => `§${text}§`)
const SIGNS = '!#$%()*+,-./:<>?@[]^_{|}~'
const name = fc.constantFrom(
  ...['password', 'DB_PASSWD', 'Pwd', 'client.secret'],
  ...['GITHUB_TOKEN', 'AWS_SECRET_ACCESS_KEY', 'x-api-key'],
)
const withSecret = fc.oneof(
  fc
    .tuple(toSecret('.-%'), toSecret(`${SIGNS}&;='"`), toSecret(`${SIGNS};='"`))
    .chain(([user, password, value]) =>
      fc.constantFrom(
        `https://${user}@host/a`,
        `db://${user}:${password}@host:1/a?b=${value}&c=${value}`,
        `db://a:1/${password}@host`,
        `https://host:1?a=${value}`,
      ),
    )
    .filter((text) => !text.includes('","')),
  fc
    .tuple(name, fc.constantFrom('=', ' = ', ': '), toSecret(`${SIGNS}&;'"`))
    .map((parts) => parts.join('')),
  toSecret(`${SIGNS}&;'"`).map((value) => `STRIPE_KEY=${value}`),
  fc
    .tuple(fc.constantFrom('Password', 'pwd'), toSecret(`${SIGNS}  `))
    .chain(([key, value]) =>
      fc.constantFrom(`${key}=${value};Server=db`, `User Id=sa; ${key}=${value};`),
    )
    .filter((text) => !/\/\/|\?.+=/.test(text)),
  fc
    .tuple(fc.constantFrom('Bearer', 'Basic', 'token'), toSecret('+/=._-'))
    .map(([scheme, value]) => `Authorization: ${scheme} ${value}`),
  fc
    .tuple(name, toSecret(`${SIGNS}&;='"\\ \n`))
    .map(([key, value]) => JSON.stringify({ [key]: value }))
    .chain((json) => fc.constantFrom(json, JSON.stringify(json))),
)

test('ordinary text stays', async () => {
  await fc.assert(
    fc.property(sentence, (text) => hidePasswords(text) === text),
    RUNS,
  )
})

test('no secret survives, and the text around it stays', async () => {
  const property = fc.property(sentence, withSecret, sentence, (before, text, after) => {
    const hidden = hidePasswords(text)
    expect(hidden).not.toContain('§')
    const whole = hidePasswords(`${before} ${text} ${after}`)
    expect(whole).not.toContain('§')
    // A quoted secret that looks like a URL is a doubtful one, which can take its closing quote.
    if (!/^["{].*(\/\/|\?.+=)/s.test(text)) expect(whole).toBe(`${before} ${hidden} ${after}`)
  })
  await fc.assert(property, RUNS)
})

const PARTS = [
  ...':/@?&=#;,."\'\\ …a1',
  '://',
  '//',
  '?a=',
  '{',
  'pwd',
  'pwd=',
  ' --pwd ',
  'cookie: ',
  'Bearer ',
  'a=;pwd=',
  'true',
  '","',
  '***',
]

test('hiding twice equals hiding once', async () => {
  const text = fc.oneof(
    withSecret,
    toText(PARTS),
    toText(PARTS).map((rest) => `a://${rest}`),
  )
  const property = fc.property(text.map(hidePasswords), (once) => hidePasswords(once) === once)
  await fc.assert(property, RUNS)
})

// In quadratic time, each of these would take far longer than a test may.
test.each([
  ...PARTS,
  'a://a:',
  '?a',
  '#a',
  '&a',
  '-',
  'pwd="',
  'pwd=true,',
  '-pwd',
  'pwd=a ',
  ', a=',
  '://a:b ',
])('a long run of %j takes linear time', (part) => {
  for (const start of ['a://u:', 'a://h?', 'pwd=', 'pwd="', 'cookie: ', 'a=;pwd=a ', ''])
    expect(hidePasswords(`a://u:p@h ${start}${part.repeat(300_000 / part.length)}`)).toMatch(
      /^a:\/\/\*{3}@h /,
    )
})
