/** Every example in the recipe docs closes its client, so that the program exits. */

import { readdirSync, readFileSync } from 'node:fs'
import { expect, test } from '@jest/globals'

const FOLDER = 'docs/reference/recipes'
/** This example shows a service that runs until it is stopped. */
const SERVICES = new Set(['node-cron.md 1'])

const examples = readdirSync(FOLDER).flatMap((file) => {
  const text = readFileSync(`${FOLDER}/${file}`, 'utf8')
  return [...text.matchAll(/^```ts\b[^\n]*\n(.*?)^```$/gms)].map(([, code], i) => ({
    at: `${file} ${i + 1}`,
    code: code!,
  }))
})

const withClient = examples.filter(({ at, code }) => code.includes('connect(') && !SERVICES.has(at))

test.each(withClient)('the example closes its client: $at', ({ code }) => {
  expect(code).toMatch(/client\.close\(\)|await using client\b/)
})
