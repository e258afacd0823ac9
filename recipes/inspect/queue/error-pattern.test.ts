/** Which errors count as one, and which stay apart. */

import { expect, test } from '@jest/globals'
import { toErrorPattern } from './error-pattern.js'

const countPatterns = (template: string, parts: string) =>
  new Set(parts.split('|').map((part) => toErrorPattern(`Error: ${template.replace('*', part)}`)))
    .size

test.each([
  [
    '550 5.1.1 <*>: rejected',
    "ada@example.com|b.c+7@mail.example.org|jörg@bücher.example|o'neil@example.com",
  ],
  ["no mailbox '*'.", 'a@example.com|4711@example.org'],
  [
    'connect ECONNREFUSED *',
    '10.0.0.1:5432|10.0.3.17:443|::1:54321|[2001:db8::7]:80|::ffff:10.0.0.1:80|db-1.internal:5432|localhost:80',
  ],
  ['getaddrinfo ENOTFOUND *', 'example.com|db'],
  ['GET *: 404', 'https://example.com/a?b=c@d|http://u:p@Example.com:80/c|https://example.com'],
  ['GET http://*/a', '10.0.0.1|u:p@10.0.0.2:80|[::1]:80'],
  ['GET https://*.example/a', 'shard-1|shard-22'],
  ['GET https://*.example/b', '9f86d081|0b9e4c1a-7f3d-4e2b-9a6c-1d2e3f4a5b6c'],
  [
    'lost *',
    '0b9e4c1a-7f3d-4e2b-9a6c-1d2e3f4a5b6c|507f1f77bcf86cd799439011|deadbeef|a1b2c3d|0x7ffe|7|4711|12345678|01ARZ3NDEKTSV4RRFFQ69G5FAV|V1StGXR8_Z5jdHi6B-myT|cus_NffrFeUfNV2Hib',
  ],
  ['User * not found', '7|404|500|123456'],
  ['invoice * is void', 'INV-1234|INV-99'],
  ['{"pageId":*}', '404|9'],
  ['Key (id)=(*) already exists', '404|9'],
  ["ENOENT: open '/uploads/*/a.png'", '7|404|9f86d081|import-Xk3p9Q'],
  ['cannot read report_*.pdf', '7|404'],
  ['expired at *', '2026-01-02T03:04:05.678Z|2027-11-12T13:14:15Z'],
])('counts as one: %s', (template, parts) => expect(countPatterns(template, parts)).toBe(1))

test.each([
  ['HTTP *', '404|500'],
  ['GET https://*/7 failed', 'pay.example|mail.example|pay-1:8080|mail-1:8080'],
  ['HTTP/1.1 * for user 7', '404|500'],
  ['GET https://example.com/7 returned *', '404|500'],
  ['Could not load user: *', '404|500'],
  ['* <a@example.com>', '550|421|550 5.1.1|550 5.7.1|550-5.1.1|550-5.7.1|421-try|550-try'],
  ['connect * 10.0.0.1:25', 'ECONNREFUSED|ETIMEDOUT'],
  ['exited with code *', '1|2|137|-1|0xC0000005|0xC0000135'],
  ['query failed (*)', '23505|23503|42P01|42P02|P2002|P2025'],
  ['* in query', 'ORA-00942|ORA-00001|E11000|E11001|1062|1213'],
  [
    'bad *',
    'sha256|sha512|utf-8|utf-16|Uint8ClampedArray|S3ServiceException|ERR_HTTP2_STREAM_ERROR|ERR_HTTP2_SESSION_ERROR',
  ],
  [
    '* is not a function',
    'getUserByIdOrFail|getOrgByIdOrDie|getByIdOrKey|setByIdOrKey|Foo::add|Foo::face',
  ],
  ["open '/etc/*'", 'hosts|passwd'],
])('keeps apart: %s', (template, parts) =>
  expect(countPatterns(template, parts)).toBe(parts.split('|').length),
)

test('shows what it has replaced', () => {
  expect(toErrorPattern('Error: 550 <a@example.com> of user 7 at 10.0.0.1:25 (EENVELOPE)')).toBe(
    'Error: 550 <mail> of user <id> at <address> (EENVELOPE)',
  )
})

// In quadratic time, each of these would take minutes.
test('ends on long runs of any kind', () => {
  for (const run of [
    'a',
    '1',
    'A',
    'g1',
    '1.',
    'a.',
    '1-',
    'A_',
    ':',
    'a@',
    'a://.',
    "a'",
    '.',
    'é',
  ])
    expect(toErrorPattern(`@ :// - . E ${run.repeat(300_000 / run.length)}_z 404`)).toMatch(/404$/)
})
