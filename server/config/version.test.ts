/** Every file that names the version of this release names the one that `--version` prints. */

import { readFileSync } from 'node:fs'
import { expect, test } from '@jest/globals'
import { CONCLAVE_VERSION } from './version.js'

test.each([
  ['package.json', /"name": "conclave",\s+"version": "(.+)"/g],
  ['package-lock.json', /"name": "conclave",\s+"version": "(.+)"/g],
  ['deploy/docker/Dockerfile', /conclave:([\d.]+)/g],
  ['deploy/kubernetes/kustomization.yaml', /newTag: (.+)/g],
  ['docs/operations/deployment/docker.md', /conclave:([\d.]+)/g],
  ['docs/operations/deployment/systemd.md', /conclave-([\d.]+)\.tgz/g],
  ['docs/guide/nestjs.md', /conclave-([\d.]+)\.tgz/g],
  ['docs/operations/upgrade.md', /^This is version (\S+)\./gm],
])('%s', (path, pattern) => {
  const versions = [...readFileSync(path, 'utf8').matchAll(pattern)].map(([, version]) => version)
  expect([...new Set(versions)]).toEqual([CONCLAVE_VERSION])
})
