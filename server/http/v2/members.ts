/** Serves `/v2/members` and `/v2/machines` through the Cluster service. */

import type { Member as WireMember } from '../../../client/wire/generated/rpc.js'
import { Cluster } from '../../../client/wire/methods.js'
import { findFailureName } from '../../v2/v3-store.js'
import { send, sendError, TEXT_HEADERS } from '../responses.js'
import { sendJson, sendMessage, type V2Exchange } from './v2-exchange.js'

const BODY_BYTES_MAX = 64 * 1024

/** Sends the client URLs of all members. @throws the errors of MemberList */
export async function serveMachines(exchange: V2Exchange): Promise<void> {
  const urls = (await listMembers(exchange)).flatMap(({ clientURLs }) => clientURLs)
  send(exchange.response, 200, TEXT_HEADERS, urls.sort().join(', '))
}

/** Lists or changes the members. @throws errors of the Cluster service that v2 has no status for */
export async function serveMembers(exchange: V2Exchange): Promise<void> {
  const { request, response, member } = exchange
  const id = exchange.path.slice('/v2/members/'.length).replace(/\/$/, '')
  if (request.method === 'GET') return sendMembers(exchange, id)
  const ID = /^[0-9a-f]{1,16}$/i.test(id) ? BigInt(`0x${id}`) : 0n
  if (request.method !== 'POST' && id === '') return sendError(response, 405, 'Method Not Allowed')
  try {
    await changeMembers(exchange, ID)
  } catch (error) {
    const name = findFailureName(error)
    if (name === 'peerURLExist') return sendMessage(response, 409, 'membership: peerURL exists')
    if (name === 'memberExist') return sendMessage(response, 409, 'membership: ID exists')
    if (name === 'memberBadURLs') return sendMessage(response, 400, 'no valid URLs given')
    if (name !== 'memberNotFound') throw error
    if (request.method === 'DELETE' && member.machine.members.isRemoved(ID))
      return sendMessage(response, 410, `Member permanently removed: ${id}`)
    sendMessage(response, 404, `No such member: ${id}`)
  }
}

async function listMembers({ openStore }: V2Exchange): Promise<WireMember[]> {
  return (await (await openStore()).call(Cluster.memberList, {})).members
}

async function sendMembers(exchange: V2Exchange, id: string): Promise<void> {
  const { response, member } = exchange
  const members = await listMembers(exchange)
  if (id === '') return sendJson(response, 200, { members: members.map(toFields) })
  if (id !== 'leader') return sendMessage(response, 404, 'Not found')
  const leader = members.find(({ ID }) => ID === member.raft.leader)
  if (leader === undefined) return sendMessage(response, 503, 'During election')
  sendJson(response, 200, toFields(leader))
}

async function changeMembers(exchange: V2Exchange, ID: bigint): Promise<void> {
  const { request, response } = exchange
  const store = await exchange.openStore()
  if (request.method === 'DELETE') await store.call(Cluster.memberRemove, { ID })
  else {
    const type = (request.headers['content-type'] ?? '').split(';', 1)[0]!.trim()
    if (type.toLowerCase() !== 'application/json')
      return sendMessage(response, 415, `Bad Content-Type ${type}, accept application/json`)
    const peerURLs = parsePeerUrls(await exchange.readBody(BODY_BYTES_MAX))
    if (peerURLs === undefined)
      return sendMessage(
        response,
        400,
        'the body must be JSON in UTF-8, such as {"peerURLs":["http://host:2380"]}',
      )
    if (request.method === 'POST') {
      const { member } = await store.call(Cluster.memberAdd, { peerURLs })
      return sendJson(response, 201, toFields(member!))
    }
    await store.call(Cluster.memberUpdate, { ID, peerURLs })
  }
  response.writeHead(204)
  response.end()
}

function parsePeerUrls(body: Buffer): string[] | undefined {
  try {
    const urls: unknown = JSON.parse(new TextDecoder().decode(body)).peerURLs ?? []
    return Array.isArray(urls) && urls.every((url) => typeof url === 'string') ? urls : undefined
  } catch {
    return undefined
  }
}

function toFields({ ID, name, peerURLs, clientURLs }: WireMember) {
  return { id: ID.toString(16), name, peerURLs, clientURLs }
}
