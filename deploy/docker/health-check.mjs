/**
 * The image's health check: requests a path, by default /readyz, from the member's metrics URL, and
 * exits with 1 unless the status is 200. This URL needs no password or client certificate.
 */

import { get } from 'node:http'

/** Shorter than the timeout in the Dockerfile, so that Docker records the reason. */
const TIMEOUT_MS = 9_000

const path = process.argv[2] ?? '/readyz'
const urls = process.env.ETCD_LISTEN_METRICS_URLS ?? ''
const [base] = /http:\/\/[^\s,'"]+/.exec(urls) ?? []
if (!URL.canParse(base)) fail(`ETCD_LISTEN_METRICS_URLS must contain an http URL, not "${urls}"`)

const url = new URL(path, base)
url.hostname = { '0.0.0.0': '127.0.0.1', '[::]': '[::1]' }[url.hostname] ?? url.hostname

setTimeout(() => fail(`${url} did not respond within ${TIMEOUT_MS / 1000} s`), TIMEOUT_MS).unref()
get(url, { agent: false }, (response) => {
  process.exitCode = response.statusCode === 200 ? 0 : 1
  response.pipe(process.stdout)
}).on('error', (error) => fail(`Could not reach ${url}: ${error.code}`))

function fail(message) {
  console.error(message)
  process.exit(1)
}
