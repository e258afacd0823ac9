/** What `deploy.sh` needs, refuses and reports on Kubernetes. */

import { expect, test } from '@jest/globals'
import { IMAGE, type KubernetesOperator } from '../../support/deploy/kubernetes-operator.js'
import { waitFor } from '../../support/processes/process-cluster.js'

const MISSING_IMAGE = 'registry.example.com/conclave:missing'

function setImage({ folder }: KubernetesOperator, image: string): void {
  folder.edit('base/kustomization.yaml', (text) => text.replace(/registry\.[\w./:]+/, image))
}

/** Presses Ctrl-C once `deploy.sh` has said why it waits. */
async function expectReason(operator: KubernetesOperator, reason: RegExp): Promise<void> {
  const deployment = operator.startDeploy()
  await deployment.waitForOutput(reason)
  expect((await deployment.interrupt()).output).toContain('deploy.sh')
}

const expectLive = (operator: KubernetesOperator, pod: string) =>
  operator.kubectl(`exec ${pod} -- node /opt/conclave/health-check.mjs /livez`)

/** Declares the tests. @param init returns a new folder for members on these nodes. */
export function testDeployments(init: (nodes: string) => Promise<KubernetesOperator>): void {
  test.each(['admin', 'edit'])('needs only the role %s in the namespace', async (role) => {
    const operator = await init('n1')
    await operator.run(`kubectl create namespace ${operator.namespace}`)
    await operator.kubectl(`create rolebinding team --clusterrole ${role} --user team`)
    operator.folder.edit('platform.sh', (text) =>
      text.replace('kubectl "', 'kubectl --context team "'),
    )
    expect(operator.folder.read('platform.sh')).toContain('--context team')
    await operator.deploy()
    expect(operator.folder.read('members/all/conclave.env')).toContain('_STATE=existing')
    await operator.runOnMember(0, 'snapshot save saved.db')
    await operator.deploy('--restore saved.db')
  })

  test("refuses quotes in a setting, and another folder's namespace", async () => {
    const operator = await init('n1')
    await operator.deploy()
    const before = await operator.listUids()
    operator.folder.edit('members/all/conclave.env', (text) => text.replace('=1h', '="1h"'))
    expect((await operator.tryDeploy()).output).toMatch(/quotes.*ETCD_BACKUP_INTERVAL/)
    await operator.run('mv conclave-cluster first')
    await operator.init('n1')
    for (const flags of ['', '--backups', '--restore'])
      expect((await operator.tryDeploy(flags)).output).toContain('the members of another folder')
    expect(await operator.listUids()).toEqual(before)
  })

  test("ignores the operator's kuberc", async () => {
    const operator = await init('n1')
    const defaults = [
      ['delete', 'interactive'],
      ['apply', 'server-side'],
    ].map(([command, name]) => ({ command, options: [{ name, default: 'true' }] }))
    const kuberc = { apiVersion: 'kubectl.config.k8s.io/v1beta1', kind: 'Preference', defaults }
    await operator.deploy()
    const before = await operator.listUids()
    operator.setBackupCount(7)
    const setup = `echo '${JSON.stringify(kuberc)}' >kuberc; export KUBERC=$PWD/kuberc`
    expect(await operator.startDeploy('', setup).waitForEnd()).toMatchObject({ code: 0 })
    expect(await operator.listUids()).not.toEqual(before)
  })

  test('names a storage class that does not exist', async () => {
    const operator = await init('n1')
    operator.folder.edit('stateful-set-patch.yaml', (text) =>
      text.replace(/^( +)accessModes:.*/m, '$&\n$1storageClassName: missing'),
    )
    await expectReason(operator, /conclave-0 has no node.*storageclass.*"missing" not found/)
  })

  test('names a wrong image, keeps the other members running, and repairs it', async () => {
    const operator = await init('n1,n2,n3')
    setImage(operator, MISSING_IMAGE)
    await expectReason(operator, /conclave-0 cannot pull the image \S+:missing/)
    setImage(operator, IMAGE)
    await operator.deploy()

    const others = (await operator.listUids()).slice(0, 2)
    setImage(operator, MISSING_IMAGE)
    await expectReason(operator, /conclave-2 cannot pull the image \S+:missing/)
    await operator.write('kept')
    setImage(operator, IMAGE)
    await operator.deploy()
    expect((await operator.listUids()).slice(0, 2)).toEqual(others)
    expect(await operator.read()).toEqual(['kept', 'kept', 'kept'])
  })

  test('waits for pods without a node, while the only member is live but not ready', async () => {
    const operator = await init('n1,n2,n3')
    await operator.kubectl('cordon n2 n3')
    const deployment = operator.startDeploy()
    await deployment.waitForOutput(/has no node.*unschedulable/)
    await deployment.waitForOutput(/runs, but is not ready/)
    const { name } = (await operator.listPods()).find(({ node }) => node === 'n1')!
    await waitFor('/livez', () =>
      expectLive(operator, name).then(
        () => true,
        () => false,
      ),
    )
    await operator.waitForReadyPods(0)
    await operator.kubectl('uncordon n2 n3')
    expect(await deployment.waitForEnd()).toMatchObject({ code: 0 })
  })

  test('stops for a member that only looks ready, and goes on after its advice', async () => {
    const operator = await init('n1,n2,n3')
    const path = '/spec/template/spec/containers/0/readinessProbe/failureThreshold'
    const patch = `- { op: replace, path: ${path}, value: 1000 }\n`
    operator.folder.edit('stateful-set-patch.yaml', (text) => text + patch)
    await operator.deploy()
    const [stuck, ...others] = await operator.listPods()
    // A pod's network namespace has the name of its link.
    await operator.run(`pod=$(ip route get ${stuck!.ip} | grep -o 'pod[0-9]*')
      ${others.map(({ ip }) => `ip -n $pod route add blackhole ${ip}`).join('\n')}`)
    const before = await operator.listUids()
    operator.setBackupCount(48)
    const { code, output } = await operator.tryDeploy()
    expect(output).toContain('lose its majority: conclave-0 cannot serve requests.')
    expect([code, await operator.listUids()]).toEqual([1, before])

    await operator.run(/stop it first with: (.*)/.exec(output)![1]!)
    await operator.deploy()
    for (const { name } of await operator.listPods())
      expect(await operator.kubectl(`exec ${name} -- printenv ETCD_BACKUP_COUNT`)).toBe('48\n')
  })

  test('the pod of a removed member stays live, also after a restart, but is not ready', async () => {
    const operator = await init('n1,n2,n3')
    await operator.deploy()
    const [id] = /^\w+(?=, started, conclave-2)/m.exec(
      await operator.runOnMember(0, 'member list'),
    )!
    // The cluster refuses changes until its members have been connected for five seconds.
    const remove = () => operator.runOnMember(0, `member remove ${id}`)
    await waitFor('the removal', () => remove().then(Boolean, () => false))
    for (const _ of ['removed', 'restarted']) {
      const readLog = () => operator.kubectl('logs conclave-2').catch(() => '')
      await waitFor('the message', async () => (await readLog()).includes('is idle'))
      await expectLive(operator, 'conclave-2')
      await operator.waitForReadyPods(2)
      await operator.kubectl('delete pod conclave-2')
    }
  })

  test('puts a revocation into effect without a restart, and keeps it through a restore', async () => {
    const operator = await init('n1,n2,n3')
    await operator.deploy()
    await operator.write('kept')
    await operator.run('conclave forward credentials orders && cp -r conclave-cluster copy')
    await operator.runOnMember(0, 'snapshot save saved.db')
    const before = await operator.listUids()
    for (const holder of ['admin', 'members/all', 'orders']) {
      await operator.run(`conclave certs revoke ${holder}`)
      expect(await operator.deploy()).toContain('All members refuse the revoked keys.')
    }
    expect(await operator.listUids()).toEqual(before)
    await expect(operator.run('sh copy/deploy.sh')).rejects.toThrow('newest copy of the folder')

    await operator.deploy('--restore saved.db')
    expect(await operator.read()).toEqual(['kept', 'kept', 'kept'])
    for (const { ip } of await operator.listPods()) {
      const connect = (folder: string) =>
        operator.run(`cd ${folder}/admin && curl --silent --cacert ca.pem --cert cert.pem \\
          --key key.pem --resolve localhost:2379:${ip} https://localhost:2379/version`)
      await connect('conclave-cluster')
      await expect(connect('copy')).rejects.toThrow('failed with')
    }
    operator.folder.edit('members/all/crl.pem', () => '-----BEGIN X509 CRL-----\n')
    expect((await operator.tryDeploy()).output).toMatch(/crl.pem.*\nNothing was installed/)
  })
}
