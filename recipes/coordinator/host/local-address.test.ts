/** The address that an instance registers, on a machine named box with made-up routes. */

import type { NetworkInterfaceInfo } from 'node:os'
import { expect, test } from '@jest/globals'
import { findLocalAddress } from './local-address.js'

const ROUTES: Record<string, string> = {
  box: '127.0.0.1',
  box6: '::1',
  other: '10.0.0.1',
  localhost: '127.0.0.1',
  '::1': '::1',
}

const toInterface = (...addresses: string[]) =>
  addresses.map((address) => ({
    address,
    family: address.includes(':') ? 'IPv6' : 'IPv4',
    internal: address === '127.0.0.1',
  })) as NetworkInterfaceInfo[]

const network = {
  findSourceAddress: async (host: string) => ROUTES[host] ?? Promise.reject(new Error('ENOTFOUND')),
  networkInterfaces: () => ({
    lo: toInterface('127.0.0.1'),
    docker0: toInterface('172.17.0.1'),
    eth0: toInterface('169.254.0.7', '2001:db8::1', '192.0.2.1'),
  }),
}

test.each([
  ['box', '192.0.2.1'],
  ['box6', '192.0.2.1'],
  ['unknown', '192.0.2.1'],
  ['box unknown other', '10.0.0.1'],
  ['localhost other', '10.0.0.1'],
  ['localhost', '127.0.0.1'],
  ['[::1]', '::1'],
])('with members at %s, it is %s', async (hosts, address) => {
  const endpoints = hosts.split(' ').map((host) => `https://${host}:2379`)
  expect(await findLocalAddress(endpoints, network)).toBe(address)
})
