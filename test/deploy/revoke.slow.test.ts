/** A revocation through `deploy.sh`: passwords, restores, and members that do not use the list. */

import { expect, jest, test } from '@jest/globals'
import { cleanups } from '../support/cleanups.js'
import { connectPatiently } from '../support/client/patient.js'
import { STAND_IN_TOOLS } from '../support/deploy/stand-in-cluster.js'
import { createMachines } from '../support/deploy/stand-in-machines.js'
import { OperatedFolder } from '../support/operated-folder.js'
import { describeWithTools } from '../support/skip.js'
import { runInProcess } from '../support/tools/own-command.js'

jest.setTimeout(300_000)

describeWithTools(STAND_IN_TOOLS, 'a revoked service', () => {
  test('stays locked out after a restore, and a member without the list is named', async () => {
    const folder = await OperatedFolder.create('--hosts=a,b,c')
    for (const id of 'abc')
      folder.edit(`members/${id}/conclave.env`, (text) => `${text}ETCD_BCRYPT_COST=4\n`)
    const cluster = await createMachines(folder.dir)
    await cluster.mustDeploy()
    const endpoints = [cluster.find('a').machine.map('https://localhost:2379')]
    const flag = `--endpoints=${endpoints}`
    const copy = (username: string) => {
      const [password] = /[\da-f]{48}/.exec(folder.read(`credentials/${username}/conclave.env`))!
      return { tls: folder.copyTls(`credentials/${username}`), auth: { username, password } }
    }
    const open = (files: ReturnType<typeof copy>) => {
      const client = connectPatiently({ endpoints, env: {}, retry: { attemptsMax: 1 }, ...files })
      cleanups.push(() => client.close())
      return () =>
        client.kv.get('conclave/services/a').then(
          () => 'ok',
          ({ code }) => code,
        )
    }
    for (const name of ['orders', 'gone', 'other']) await folder.run('credentials', name, flag)
    const [leaked, gone, other] = [copy('orders'), copy('gone'), copy('other')]
    const readWithToken = open({ ...leaked, tls: other.tls })
    expect(await readWithToken()).toBe('ok')
    const backup = await cluster.save('before')

    await folder.run('certs', 'revoke', 'orders')
    await folder.run('credentials', 'gone', '--revoke', flag)
    await cluster.mustDeploy(flag)
    expect(await readWithToken()).toBe('unauthenticated')

    await cluster.mustDeploy('--restore', backup, flag)
    for (const old of [leaked, gone]) {
      expect(await open({ ...other, tls: old.tls })()).toMatch(/^(tls|unavailable)$/)
      expect(await open({ ...other, auth: old.auth })()).toBe('unauthenticated')
    }
    expect([await open(copy('orders'))(), await open(other)()]).toEqual(['ok', 'ok'])

    // The advice for operators without ssh.
    const printed = await folder.run('certs', 'revoke', 'other')
    const [, name] = /replace the password:\n {2}conclave credentials (\w+)/.exec(printed)!
    await folder.attempt('credentials', name!, flag)
    expect([await open(copy('other'))(), await open(other)()]).toEqual(['ok', 'unauthenticated'])

    const b = cluster.find('b')
    await b.stop()
    await b.start({ ...b.variables, ETCD_PEER_CRL_FILE: '' })
    await cluster.waitUntilReady(b)
    expect(await cluster.deploy(flag)).toEqual({
      isOk: false,
      output: expect.stringContaining('revoked keys may still work on b,'),
    })
    const { stdout } = await runInProcess(['doctor', flag, ...folder.toAdminFlags()])
    expect(stdout.match(/\w+\W+may accept revoked keys/g)).toEqual([expect.stringMatching(/^b\W/)])
  })
})
