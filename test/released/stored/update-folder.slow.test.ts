/** `conclave init --update` with folders that 0.4 or a later release wrote. */

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { parse } from 'yaml'
import { cleanups } from '../../support/cleanups.js'
import { initCluster } from '../../support/cluster-folder.js'
import { KUBERNETES_TOOLS, KubernetesCluster } from '../../support/deploy/kubernetes-cluster.js'
import { KubernetesOperator } from '../../support/deploy/kubernetes-operator.js'
import { STAND_IN_TOOLS } from '../../support/deploy/stand-in-cluster.js'
import { createMachines } from '../../support/deploy/stand-in-machines.js'
import { IS_FULL } from '../../support/depth.js'
import { describeWithTools } from '../../support/skip.js'
import { runInProcess } from '../../support/tools/own-command.js'
import { buildRelease, describeReleased } from '../released-build.js'
import { loadFolder, sampleReleases } from './stored-data.js'

const update = async (folder: string) =>
  (await runInProcess(['init', '--update', `--dir=${folder}`])).stdout

describeReleased('a folder', () => {
  describe.each(sampleReleases('0.4'))('of %s', (release) => {
    test.each([
      ['systemd', 'a'],
      ['compose', 'a'],
      ['kubernetes', 'all'],
    ])('for %s keeps its settings, and no script counts as edited', async (platform, member) => {
      const folder = await loadFolder(release, platform)
      const readSettings = () =>
        readFileSync(join(folder, 'members', member, 'conclave.env'), 'utf8')
      const before = readSettings()
      expect(await update(folder)).not.toMatch(/edited|Kept/)
      expect(await update(folder)).toContain('is up to date')
      expect(readSettings()).toBe(before)
    })

    test('for kubernetes gets the manifests of a new folder', async () => {
      const folder = await loadFolder(release, 'kubernetes')
      await update(folder)
      const fresh = await initCluster('--hosts=a,b,c', '--for=kubernetes')
      const read = (path: string) => (name: string) =>
        parse(readFileSync(join(path, name), 'utf8').replace(/newTag: .*/, ''))
      const names = [
        'kustomization',
        'base/kustomization',
        'base/name-references',
        'base/stateful-set',
      ].map((name) => `${name}.yaml`)
      expect(names.map(read(folder))).toEqual(names.map(read(fresh)))
    })

    test.each([
      ['conclave.env]', 'conclave.env, site.env]'],
      ['kind: NetworkPolicy', 'kind: ConfigMap'],
      ['  - base\n', '  - base\n  - own.yaml\n'],
      ['behavior: merge', 'behavior: replace'],
      ['\npatches:', '\n  - { name: own, literals: [a=b] }\npatches:'],
    ])('for kubernetes keeps an edit of %j in its kustomization', async (before, after) => {
      const folder = await loadFolder(release, 'kubernetes')
      const path = join(folder, 'kustomization.yaml')
      const edited = readFileSync(path, 'utf8').replace(before, after)
      writeFileSync(path, edited)
      await update(folder)
      expect(readFileSync(path, 'utf8')).toBe(edited)
    })

    describeWithTools(STAND_IN_TOOLS, 'on machines', () => {
      test('deploys before and after the update, and keeps the data', async () => {
        const folder = await loadFolder(release, 'systemd')
        const cluster = await createMachines(folder)
        await cluster.mustDeploy()
        await cluster.write('old')
        await update(folder)
        await cluster.mustDeploy()
        expect(await cluster.read()).toEqual(Array(3).fill('old'))
      })
    })
  })

  if (!IS_FULL) return
  describeWithTools(KUBERNETES_TOOLS, 'on Kubernetes', () => {
    let cluster: KubernetesCluster
    beforeAll(async () => {
      cluster = await KubernetesCluster.start(1)
    })
    afterAll(() => cluster?.stop())

    test('of the last release deploys before and after the update, and keeps the data', async () => {
      const operator = new KubernetesOperator(cluster)
      cleanups.push(() => operator.remove())
      const { program, first } = (await buildRelease()).command
      const bin = join(operator.directory, 'bin')
      mkdirSync(bin)
      writeFileSync(join(bin, 'conclave'), `#!/bin/sh\nexec '${program}' '${first}' "$@"`, {
        mode: 0o755,
      })
      await operator.init('n1', 'bin/conclave')
      await operator.run(`PATH='${bin}':"$PATH" sh conclave-cluster/deploy.sh`)
      await operator.write('old')
      expect(await update(operator.folder.dir)).not.toMatch(/edited/)
      await operator.deploy()
      expect(await operator.read()).toEqual(['old'])
      const variable = await operator.kubectl('exec conclave-0 -- printenv ETCD_IDLE_AFTER_REMOVAL')
      expect(variable).toBe('true\n')
    }, 600_000)
  })
})
