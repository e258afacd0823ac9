/**
 * Runs the commands of docs/operations/deployment/kubernetes.md, section after section, on one
 * cluster. The code here does what the page's sentences say, and checks the outcome.
 */

import { cpSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { CONCLAVE_VERSION } from '../../../server/config/version.js'
import type { KubernetesCluster } from '../../support/deploy/kubernetes-cluster.js'
import { KubernetesOperator } from '../../support/deploy/kubernetes-operator.js'
import { waitFor } from '../../support/processes/process-cluster.js'

const PAGE = 'docs/operations/deployment/kubernetes.md'
const IMAGE = `registry.example.com/conclave:${CONCLAVE_VERSION}`
const NEXT_IMAGE = 'registry.example.com/conclave:next'
/** Longer than `deploy.sh` waits for a member that runs. */
const SLOW_START_SECONDS = 20

/** The operator, and the section that a test follows. */
interface Reader {
  readonly operator: KubernetesOperator
  /** Runs the section's next block of commands, and returns its output. */
  runBlock(): Promise<string>
  /** Returns the command that a sentence of the section has, and that starts with these words. */
  findCommand(start: string): string
  /** Goes back to the section's first block. */
  startOver(): void
}

async function expectMembers(operator: KubernetesOperator, count: number): Promise<void> {
  expect(await operator.read()).toEqual(Array(count).fill('kept'))
  const members = await operator.runOnMember(0, 'member list')
  expect(members.match(/, \w+, /g)).toEqual(Array(count).fill(', started, '))
}

/** Waits for Kubernetes' own rolling update, and expects that it has replaced all pods. */
async function expectRollout(operator: KubernetesOperator, change: () => Promise<unknown>) {
  const before = await operator.listUids()
  await change()
  await operator.kubectl('rollout status statefulset/conclave')
  expect((await operator.listUids()).filter((uid) => before.includes(uid))).toEqual([])
}

/** What to do for each section that has commands, by its heading. */
const SECTIONS: Record<string, (reader: Reader) => Promise<void>> = {
  async Kubernetes({ operator, runBlock }) {
    operator.cluster.pushImage(IMAGE)
    expect(await runBlock()).toContain('All members are ready.')
    expect(await operator.kubectl('logs conclave-0')).not.toMatch(/unrecognized|no effect/)
    await operator.write('kept')
  },

  async 'Connect a service'({ operator, runBlock }) {
    await runBlock()
    const source = 'deploy/kubernetes-service'
    cpSync(`${source}/deployment.yaml`, join(operator.directory, 'deployment.yaml'))
    operator.cluster.pushImage('registry.example.com/orders:1.0.0', `${source}/service.mjs`)
    await operator.run(`kubectl label namespace default pod-security.kubernetes.io/enforce=restricted
      kubectl apply --filename deployment.yaml --dry-run=server --warnings-as-errors`)
    await runBlock()
    // The Service's address works a moment after its pods are ready. It may lead to the caller.
    const script = `const call = (signal) => fetch('http://orders', { signal }).then((one) => one.text())
      while (!(await call(AbortSignal.timeout(500)).catch(() => false)));
      console.log(...new Set(await Promise.all(Array.from({ length: 20 }, () => call()))))
      process.exit()`
    const exec = `kubectl exec deployment/orders -- node --input-type=module -e "${script}"`
    expect(await operator.run(exec)).toBe('ok\n')
    const keys = await operator.runOnMember(0, 'get --prefix --keys-only conclave/services/orders/')
    expect(keys.trim().split(/\n+/)).toHaveLength(3)
  },

  async 'Run commands'({ operator, runBlock, findCommand }) {
    const output = await runBlock()
    expect(output.match(/, started, /g)).toHaveLength(3)
    expect(output).toContain('0 errors, 0 warnings')
    const dashboard = operator.start(`exec ${findCommand('conclave forward ui')}`)
    await dashboard.waitForOutput(/http:\/\//)
    await dashboard.interrupt()
  },

  async 'Upgrade or change settings'({ operator, runBlock }) {
    operator.cluster.pushImage(NEXT_IMAGE)
    operator.folder.edit('base/kustomization.yaml', (text) => text.replace(IMAGE, NEXT_IMAGE))
    expect((await runBlock()).match(/ is healthy/g)).toHaveLength(3)
    expect((await operator.listPods()).map(({ image }) => image)).toEqual(Array(3).fill(NEXT_IMAGE))
    await expectMembers(operator, 3)
  },

  async 'Replace a member'({ operator, runBlock, startOver }) {
    await operator.run(`rm -r ${await operator.locateData(2)}`)
    await operator.kubectl('delete pod conclave-2')
    const exit = '{.status.containerStatuses[0].lastState.terminated.exitCode}'
    await operator.kubectl(
      `wait pod/conclave-2 --for=create --for='jsonpath=${exit}=1' --timeout=3m`,
    )
    await runBlock()
    await expectMembers(operator, 3)

    const { node } = (await operator.listPods())[2]!
    await operator.kubectl(`label node ${node} power=off`)
    await operator.waitForReadyPods(2)
    startOver()
    await runBlock()
    await expectMembers(operator, 3)
    await operator.kubectl(`label node ${node} power-`)
  },

  async Grow({ operator, runBlock }) {
    const used = (await operator.listPods()).map(({ node }) => node)
    const free = `--selector 'kubernetes.io/hostname notin (${used})'`
    await operator.kubectl(`cordon ${free}`)
    const delay = `kubectl --namespace conclave wait pod/conclave-3 --for=create --timeout=5m
      sleep ${SLOW_START_SECONDS} && kubectl uncordon ${free}`
    const [output] = await Promise.all([runBlock(), operator.run(delay)])
    expect(output).toContain('conclave-3 has no node')
    expect(output).not.toContain('Error')
    await expectMembers(operator, 5)
  },

  async Shrink({ operator, runBlock }) {
    await runBlock()
    expect(await operator.listPods()).toHaveLength(3)
    await expectMembers(operator, 3)
  },

  async 'Change the storage'({ operator, runBlock }) {
    operator.folder.edit('stateful-set-patch.yaml', (text) =>
      text.replace(/^( +)accessModes:.*/m, '$&\n$1storageClassName: network'),
    )
    const refusal = { code: 1, output: expect.stringContaining('"Change the storage"') }
    for (const flags of ['--check', '']) expect(await operator.tryDeploy(flags)).toEqual(refusal)
    const before = await operator.listUids()
    await runBlock()
    expect(await operator.listUids()).toEqual(before)
    await runBlock()
    expect(await operator.kubectl('get pvc backups-conclave-2')).toMatch(/Bound.* network /)
    await expectMembers(operator, 3)
  },

  async 'Copy a backup out'({ operator, runBlock }) {
    // The member with the new volume for backups takes one after its start.
    await waitFor('a backup', async () => /conclave-2-/.test(await operator.deploy('--backups')))
    expect(await runBlock()).toMatch(/Copied conclave-.* to backup\.db/)
  },

  async Restore({ operator, runBlock }) {
    const restored = new KubernetesOperator(operator.cluster, 'restored')
    try {
      await runBlock()
      const get = 'get key --print-value-only'
      expect(await restored.runOnMember(0, get, `${operator.directory}/restored`)).toBe('kept\n')
    } finally {
      await restored.remove()
    }
  },

  async 'Without `deploy.sh`'({ operator, runBlock, startOver }) {
    await runBlock()
    await operator.kubectl('rollout status statefulset/conclave')
    operator.setBackupCount(48)
    startOver()
    await expectRollout(operator, runBlock)
    expect(await operator.kubectl('exec conclave-0 -- printenv ETCD_BACKUP_COUNT')).toBe('48\n')
    await expectMembers(operator, 3)
  },

  async 'Without TLS and users'({ operator: { cluster }, findCommand }) {
    const operator = new KubernetesOperator(cluster, 'plain')
    const apply = () => operator.run(`${findCommand('kubectl apply -k')} --namespace plain`)
    const runCommand = (words: string) =>
      operator.kubectl(`exec conclave-0 -- conclave --endpoints conclave:2379 ${words}`)
    try {
      cpSync('deploy/kubernetes', join(operator.directory, 'deploy/kubernetes'), {
        recursive: true,
      })
      await operator.run('kubectl create namespace plain')
      await expectRollout(operator, apply)
      await runCommand('put key kept --command-timeout 60s')
      await operator.run("sed -i '/_STATE:/s/new/existing/' deploy/kubernetes/config-map.yaml")
      await expectRollout(operator, apply)
      expect(await runCommand('get key --print-value-only --command-timeout 60s')).toBe('kept\n')
    } finally {
      await operator.remove()
    }
  },
}

/** Declares a test for each section. Each needs those before it. */
export function testManual(getCluster: () => KubernetesCluster): void {
  const sections = readSections()
  let operator: KubernetesOperator
  beforeAll(() => {
    operator = new KubernetesOperator(getCluster(), 'conclave')
  })
  afterAll(async () => {
    await operator.run('kubectl delete deployments --all')
    await operator.remove()
  })

  test('has commands in no other sections than those that are tested', () => {
    const tested = sections.filter(
      ({ heading, blocks }) => blocks.length > 0 || heading in SECTIONS,
    )
    expect(tested.map(({ heading }) => heading)).toEqual(Object.keys(SECTIONS))
  })

  test.each(Object.keys(SECTIONS))('%s', async (heading) => {
    const { text, blocks } = sections.find((section) => section.heading === heading)!
    let next = 0
    await SECTIONS[heading]!({
      operator,
      runBlock: () => runCommands(operator, blocks[next++]!),
      findCommand: (start) => new RegExp(`\`(${start}.*?)\``).exec(text)![1]!,
      startOver: () => {
        next = 0
      },
    })
    expect(blocks.slice(next)).toEqual([])
  })
}

function readSections() {
  return readFileSync(PAGE, 'utf8')
    .split(/^(?=## )/m)
    .map((text) => ({
      heading: /^#+ (.*)/.exec(text)![1]!,
      text,
      blocks: [...text.matchAll(/^ *```\w*\n(.*?)^ *```$/gms)].map(([, block]) => block!),
    }))
}

/** Fills in the ids of members, and answers each question with yes. */
async function runCommands(operator: KubernetesOperator, block: string): Promise<string> {
  const members = block.includes('<id of') ? await operator.runOnMember(0, 'member list') : ''
  const findId = (_: string, name: string) =>
    new RegExp(`^\\w+(?=, \\w+, ${name},)`, 'm').exec(members)![0]
  return operator.run(`yes | {\n${block.replace(/<id of (\S+)>/g, findId)}}`)
}
