/** Calls a server with the npm package etcd3, which uses grpc-js, and prints what it returns. */

import { Etcd3 } from 'etcd3'

const WATCHES = 200

const [endpoint] = process.argv.slice(2)
if (endpoint === undefined) throw new Error('usage: main.mjs ENDPOINT')
const { LOGIN_USER, LOGIN_PASSWORD, ROOT_PASSWORD } = process.env
const client = connect()

function connect(username = LOGIN_USER, password = LOGIN_PASSWORD) {
  return new Etcd3({ hosts: endpoint, auth: username && { username, password } })
}

async function readAndWrite() {
  const { header } = await client.put('node/a').value('1')
  console.log('put', header.revision)
  await client.put('node/b').value('2')
  const { kvs } = await client.getAll().prefix('node/').exec()
  for (const { key, value, version, create_revision, mod_revision } of kvs)
    console.log('get', `${key}`, `${value}`, version, create_revision, mod_revision)
}

async function transact() {
  for (const expected of ['1', 'other']) {
    const { succeeded, responses } = await client
      .if('node/a', 'Value', '==', expected)
      .then(client.put('node/a').value('3'), client.get('node/a'))
      .else(client.get('node/b'))
      .commit()
    console.log('transaction', succeeded, `${responses.at(-1).response_range.kvs[0].value}`)
  }
}

async function watch() {
  const watcher = await client.watch().prefix('node/w').withPreviousKV().create()
  const events = []
  const done = new Promise((resolve) => {
    for (const type of ['put', 'delete'])
      watcher.on(type, ({ key, value, mod_revision }, previous) => {
        events.push(['event', type, `${key}`, `${value}`, `${previous?.value ?? ''}`, mod_revision])
        if (events.length === 2) resolve()
      })
  })
  await client.put('node/w').value('1')
  await client.delete().key('node/w')
  await done
  for (const event of events) console.log(...event)
  await watcher.cancel()
}

async function keepAlive() {
  const lease = client.lease(60, { autoKeepAlive: false })
  await lease.put('node/l').value('1')
  for (let i = 0; i < 3; i++) console.log('keep-alive', (await lease.keepaliveOnce()).TTL)
  await lease.revoke()
  console.log('value after revoke', await client.get('node/l').string())
}

/** Opens a client with its own stream for each watch, and cancels all of them. */
async function cancelWatches() {
  const clients = Array.from({ length: WATCHES }, () => connect())
  await Promise.all(clients.map((each) => each.watch().prefix('node/').create()))
  for (const each of clients) each.close()
  console.log('canceled watches', clients.length, await client.get('node/a').string())
}

async function fail() {
  const error = await client
    .put('node/a')
    .value('1')
    .lease('12345')
    .exec()
    .catch((reason) => reason)
  console.log('error', error.constructor.name, error.message)
}

/** Tries a forbidden key and a wrong password, and continues after its token became invalid. */
async function logIn() {
  const tryRead = (reader, key) =>
    reader
      .get(key)
      .string()
      .catch((error) => error.message)
  console.log('forbidden key', await tryRead(client, 'other'))
  console.log('wrong password', await tryRead(connect(LOGIN_USER, 'wrong'), 'node/a'))
  await connect('root', ROOT_PASSWORD).user(LOGIN_USER).setPassword(LOGIN_PASSWORD)
  console.log('old token', await tryRead(client, 'node/a'))
}

for (const step of [readAndWrite, transact, watch, keepAlive, cancelWatches, fail]) await step()
if (LOGIN_USER) await logIn()
// Closed clients keep the process alive.
process.exit()
