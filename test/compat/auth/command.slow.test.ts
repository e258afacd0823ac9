/** Our command and etcdctl, each on a server of its own, manage users and log in. */

import { afterEach, beforeEach, jest, test } from '@jest/globals'
import { describeWithTools } from '../../support/skip.js'
import { conclave } from '../../support/tools/own-command.js'
import {
  compareSteps,
  findEtcdctl,
  isVersion34,
  type Step,
  startMember,
  ToolOnCluster,
} from './steps.js'

const etcdctl = findEtcdctl()

jest.setTimeout(300_000)

const OK = 'exit 0'
/** etcdctl 3.4 prints its help for `auth status`, which it does not have. */
const NO_STATUS = { withEtcd34: 'USAGE' }

describeWithTools({ etcdctl }, 'conclave prints what etcdctl prints', () => {
  let ours: ToolOnCluster
  let theirs: ToolOnCluster
  const compare = async (...steps: Step[]) =>
    compareSteps(steps, ours, theirs, await isVersion34(etcdctl!.program, 'version'))

  beforeEach(async () => {
    ours = new ToolOnCluster(conclave, await startMember())
    theirs = new ToolOnCluster(etcdctl!, await startMember())
  })
  afterEach(() => Promise.all([ours?.cluster.stop(), theirs?.cluster.stop()]))

  test('roles, permissions and output formats', () =>
    compare(
      ['role list -w json', '}}\n'],
      ['role add app', 'Role app created'],
      ['role add app', 'already exists\nexit 1'],
      ['role grant-permission app read key', 'Role app updated'],
      ['role grant-permission app WRITE a c -w json', OK],
      ['role grant-permission app readwrite p/¿ --prefix -w fields', OK],
      ['role grant-permission app read x --from-key', OK],
      ['role grant-permission app write "" --prefix', OK],
      ['role get app', '(prefix p/¿)\n\t[x, <open ended>\n'],
      ['role get app -w json', '{"permType":1,"key":"YQ==","range_end":"Yw=="}'],
      ['role get app -w fields', '"PermType" :  READWRITE'],
      ['role get app -w table', 'exit 4'],
      ['role list', 'app\n'],
      ['role list -w fields', '"Roles" : "app"'],
      ['user add ann --no-password', 'User ann created'],
      ['user grant-role ann app', 'Role app is granted to user ann'],
      ['user get ann', 'User: ann\nRoles: app\n'],
      ['user get ann --detail', 'User: ann\n\nRole app\n'],
      ['user get ann -w json', '"roles":["app"]'],
      ['user get ann -w fields', 'exit 4'],
      ['user list -w json', '"users":["ann"]'],
      ['role revoke-permission app key', 'of key key is'],
      ['role revoke-permission app a c', 'of range [a, c) is'],
      ['role revoke-permission app "" --from-key', 'of range [, <open ended> is'],
      ['user revoke-role ann app', 'Role app is revoked from user ann'],
      ['role delete app', 'Role app deleted'],
      ['user delete ann', 'User ann deleted'],
    ))

  test('wrong arguments', () =>
    compare(
      ...[
        ...['user add', 'user add :pw', 'user list a', 'user grant-role a', 'user revoke-role a'],
        ...['role get a b', 'role grant-permission a read', 'role grant-permission a all k'],
        ...['role revoke-permission a', 'role revoke-permission a k l --prefix'],
        ...['role revoke-permission a k --prefix --from-key', 'auth enable a', 'get k --cacert='],
      ].map((line): Step => [line, 'exit 128']),
      ['user add ann', 'empty password\nexit 128'],
      ['user add ann', 'given passwords are different\nexit 128', { stdin: 'a\nb\n' }],
    ))

  test('passwords and logins', () =>
    compare(
      ['auth enable', 'root user does not exist\nexit 1'],
      ['auth status', 'Authentication Status: false\nAuthRevision: 1\n', NO_STATUS],
      ['user add root:p:w', 'User root created'],
      ['user add a:b --new-user-password -wx', 'User a:b created'],
      ['user add ann --interactive=false', OK, { stdin: ' piped\r\n' }],
      ['auth enable', 'Authentication Enabled'],
      [
        'user list',
        'user name is empty\nexit 1',
        { env: { ETCDCTL_USER: '', ETCDCTL_CACERT: '' } },
      ],
      ['--user root:p:w auth status -w json', '"enabled":true,"authRevision":6', NO_STATUS],
      ['--user a:b --password -wx user get a:b', 'Roles:\n'],
      ['user get ann', OK, { env: { ETCDCTL_USER: 'ann', ETCDCTL_PASSWORD: 'piped' } }],
      [
        'role get root',
        '\t[, <open ended>\n',
        { env: { ETCDCTL_USER: 'root:p:w' }, withEtcd34: '(prefix )' },
      ],
      ['--user root user passwd ann', 'Password: \nPassword updated', { stdin: 'a b\na b\np:w' }],
      ['--user ann get k', 'permission denied\nexit 1', { stdin: 'a b\n' }],
      ['watch k', 'user name is empty'],
      ['--user ann watch k', 'exit 5', { stdin: 'a b\n' }],
      ['--user root txn', 'SUCCESS\n\nOK', { stdin: 'p:w\n\nput k v\n\n\n' }],
      ['--user root:p:w watch k --rev=1', 'PUT\nk\nv\n', { lines: 3 }],
      ['--user root:p:w lock l echo held', 'held\nexit 0'],
      ...['get k', 'watch k', 'lock l', 'endpoint status'].map(
        (line): Step => [`--user root:wrong ${line}`, 'invalid user ID or password\nexit 2'],
      ),
      ['--auth-jwt-token=x get k', 'invalid auth token\nexit 1', { withEtcd34: 'unknown flag' }],
      ['--auth-jwt-token=x watch k', 'exit 5', { withEtcd34: 'unknown flag' }],
      ['--user root:p:w auth disable', 'Authentication Disabled'],
      ['--user root:wrong user list', 'a:b\nann\nroot\n'],
    ))
})
