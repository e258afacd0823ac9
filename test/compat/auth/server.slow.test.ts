/** etcdctl manages and uses users, roles and permissions on our server and on etcd. */

import { afterEach, beforeEach, jest, test } from '@jest/globals'
import { etcdServer } from '../../support/processes/process-cluster.js'
import { describeWithTools } from '../../support/skip.js'
import { findEtcd } from '../../support/tools/find-tool.js'
import {
  compareSteps,
  findEtcdctl,
  isVersion34,
  type Step,
  startMember,
  ToolOnCluster,
} from './steps.js'

const etcd = findEtcd()
const etcdctl = findEtcdctl()

jest.setTimeout(300_000)

const OK = 'exit 0'
const DENIED = 'etcdserver: permission denied'
const NO_USER = 'etcdserver: user name is empty'
const WRONG_LOGIN = 'authentication failed, invalid user ID or password\nexit 2'

const as = (user: string, ...steps: Step[]): Step[] =>
  steps.map(([line, ...rest]) => [`--user=${user}:pw ${line}`, ...rest])
const allowed = (...lines: string[]): Step[] => lines.map((line) => [line, OK])
const denied = (...lines: string[]): Step[] => lines.map((line) => [line, DENIED])
const txn = (compare: string, success: string, failure: string, expected: string): Step => {
  const blocks = [compare, success, failure].map((line) => (line === '' ? '\n' : `${line}\n\n`))
  return ['txn', expected, { stdin: blocks.join('') }]
}

const SET_UP = allowed(
  ...['user add root:pw', 'user add ann:pw', 'role add app', 'user grant-role ann app'],
  ...[
    'readwrite key',
    'read r/ --prefix',
    'write w/ --prefix',
    'readwrite b d',
    'read x --from-key',
  ].map((permission) => `role grant-permission app ${permission}`),
  ...['put r/1 one', 'put w/1 one', 'put secret one', 'auth enable'],
)

describeWithTools({ etcd, etcdctl }, 'etcdctl gets the same results as from etcd', () => {
  let ours: ToolOnCluster
  let theirs: ToolOnCluster
  const compare = async (...steps: Step[]) =>
    compareSteps(steps, ours, theirs, await isVersion34(etcd!, '--version'))

  beforeEach(async () => {
    ours = new ToolOnCluster(etcdctl!, await startMember())
    theirs = new ToolOnCluster(etcdctl!, await startMember(etcdServer(etcd!)))
  })
  afterEach(() => Promise.all([ours?.cluster.stop(), theirs?.cluster.stop()]))

  test('users and roles', () =>
    compare(
      ['auth enable', 'root user does not exist'],
      ...allowed('auth disable', 'user list -w json', 'user add bob:pw -w json', 'user add ann:pw'),
      ['user add ann:other', 'user name already exists'],
      ['user add "" --no-password', NO_USER],
      ['user list', 'ann\nbob\n'],
      ['user get none', 'user name not found'],
      ['user delete none', 'user name not found'],
      ['user passwd none --interactive=false', 'user name not found', { stdin: 'pw\n' }],
      ...allowed('role add b -w json', 'role add a', 'role list -w json'),
      ['role add a', 'role name already exists'],
      ['role add ""', 'role name is empty'],
      ['role get none', 'role name not found'],
      ['role delete none', 'role name not found'],
      ['user grant-role ann none', 'role name not found'],
      ['user grant-role none a', 'user name not found'],
      ['user revoke-role ann a', 'role is not granted to the user'],
      ...allowed('user grant-role ann b', 'user grant-role ann a', 'user grant-role ann a -w json'),
      ['user get ann', 'Roles: a b\n'],
      ...allowed('role grant-permission a read k', 'role grant-permission a write k -w json'),
      ...allowed('role grant-permission a read c e', 'role grant-permission a read "" --prefix'),
      ['role get a', '\t[c, e)\nKV Write:\n\tk\n'],
      ['role grant-permission none read k', 'role name not found'],
      ['role grant-permission b read z a', 'invalid auth management', { withEtcd34: OK }],
      ['role revoke-permission a c', 'permission is not granted to the role'],
      ...allowed(
        'role revoke-permission a c e -w json',
        'role get a -w json',
        'role delete b -w json',
      ),
      ['user get ann', 'Roles: a\n'],
      ...allowed(
        'user revoke-role ann a -w json',
        'user delete ann -w json',
        '--user=none:pw get k',
      ),
    ))

  test('keys, prefixes, ranges and transactions', () =>
    compare(
      ...SET_UP,
      ...as(
        'ann',
        ...allowed('put key 1', 'put key 2 --prev-kv', 'get key', 'del key --prev-kv'),
        ...denied('put key2 1', 'get ke', 'get key --prefix', 'get secret --consistency=s'),
        ...allowed('get r/ --prefix', 'get r/1 r/5', 'put w/2 two', 'del w/ --prefix'),
        ...denied('get r --prefix', 'put r/1 x', 'del r/1', 'get w/1'),
        ...denied('put w/1 x --prev-kv', 'del w/1 --prev-kv'),
        ...allowed('put b 1', 'put czz 1', 'get b d', 'get x --from-key', 'get zzz'),
        ...denied('put d 1', 'get b e', 'get b --from-key', 'del x --from-key', 'get "" --prefix'),
        txn('value("r/1") = "one"', 'put w/1 two', 'get key', 'SUCCESS'),
        txn('value("r/1") = "two"', 'del w/1', 'get r/1', 'FAILURE\n\nr/1\none'),
        txn('value("w/1") = "two"', 'get key', '', DENIED),
        txn('', 'put key 1\nput secret 2', '', DENIED),
        txn('', 'put key 1', 'get secret', DENIED),
        txn('', 'del w/1 --prev-kv', '', DENIED),
      ),
      // Adjacent ranges add up, even if they belong to different roles.
      ...as(
        'root',
        ...allowed(
          'role add more',
          'role grant-permission more read d f',
          'user grant-role ann more',
        ),
      ),
      ...as('ann', ['get b f', 'czz'], ['del b f', DENIED]),
      ...as('root', ...allowed('role revoke-permission app b d', 'get "" --prefix -w json')),
      ...as('ann', ['get b', DENIED], ['get e', OK]),
      ...as('root', ['role delete more', OK]),
      ...as(
        'ann',
        ['get e', DENIED],
        ['txn', DENIED, { stdin: '\nput w/1 x --prev-kv\n\n\n', withEtcd34: 'SUCCESS' }],
      ),
    ))

  test('leases, watches and locks', () =>
    compare(
      ...SET_UP,
      ...as(
        'ann',
        ...allowed('lease grant 600', 'put key 1 --lease=$lease', 'lease keep-alive --once $lease'),
        ['lease timetolive $lease --keys', 'keys([key])'],
        ...allowed('lease list', 'lease revoke $lease', 'lease grant 600'),
      ),
      ...as('root', ['put secret 2 --lease=$lease', OK]),
      ...as(
        'ann',
        ...denied('lease revoke $lease', 'put key 1 --lease=$lease'),
        ['lease timetolive $lease', OK],
        ['lease timetolive $lease --keys', DENIED, { withEtcd34: 'keys([secret])' }],
        ['lease keep-alive --once $lease', DENIED, { withEtcd34: OK }],
        ['lease list', DENIED, { withEtcd34: OK }],
        ['watch r/ --prefix --rev=1', 'PUT\nr/1\none\n', { lines: 3 }],
        ['watch w/1', 'exit 5'],
        ['watch r --prefix', 'exit 5'],
        ['lock c echo held', 'held\nexit 0'],
        ['lock secret echo held', DENIED],
      ),
      ['watch key', 'exit 5'],
      ['lease revoke $lease', NO_USER],
      ['lease grant 600', NO_USER, { withEtcd34: OK }],
    ))

  test('logins and administration', () =>
    compare(
      ...SET_UP,
      ...['get key', 'put key 1', 'user list', 'auth disable'].map((line): Step => [line, NO_USER]),
      ['--user=ann:wrong get key', WRONG_LOGIN],
      ['--user=none:pw get key', WRONG_LOGIN],
      ...as(
        'ann',
        ...allowed('user get ann --detail', 'role get app', 'member list', 'alarm list'),
        ...denied('user get root', 'role get root', 'user list', 'role list', 'user add eve:pw'),
        ...denied('user grant-role ann root', 'role grant-permission app read secret'),
        ...denied('auth disable', 'member remove 1', 'user delete root'),
        ['user passwd ann --interactive=false', DENIED, { stdin: 'new\n' }],
        ['compaction 2', DENIED, { withEtcd34: OK }],
        ['endpoint health', 'is healthy'],
      ),
      ...as(
        'root',
        ['user delete root', 'invalid auth management'],
        ['role delete root', 'invalid auth management'],
        ['user revoke-role root root', 'invalid auth management'],
        [
          'role get root -w json',
          '"perm":[{"permType":2,"range_end":"AA=="}]',
          { withEtcd34: '}}\n' },
        ],
        ...allowed('auth enable', 'user add cert --no-password'),
        ['user passwd ann --interactive=false', OK, { stdin: 'new\n' }],
      ),
      ['--user=cert:pw get key', 'password was given for no password user'],
      ['--user=ann:pw get key', WRONG_LOGIN],
      ...allowed('--user=ann:new get key', '--user=root:pw user delete ann'),
      ['--user=ann:new get key', WRONG_LOGIN],
      ...allowed('--user=root:pw auth disable', 'get secret'),
    ))
})
