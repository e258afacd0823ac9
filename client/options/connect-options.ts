/** The options of `connect()`. */

import type { DiscoveryOptions } from '../connection/discovery.js'
import type { TokenCredentials } from '../connection/fixed-token.js'
import type { TlsSettings } from '../connection/tls-settings.js'
import type { Credentials } from '../connection/tokens.js'
import type { Clock } from '../host/clock.js'
import type { ServiceRecords } from '../host/dns.js'
import type { Environment } from '../host/environment-node.js'
import type { Logger } from '../host/log.js'
import type { Random } from '../host/random.js'
import type { Transport } from '../host/transport.js'
import type { Bytes } from '../kv/bytes.js'
import type { PipelineMode } from '../pipeline/guarantees.js'

/** Limits for retrying calls: reads, and writes that were provably not sent. */
export interface RetryOptions {
  /**
   * Maximum number of attempts per call, including the first. Default: as many as `timeoutMs`
   * allows.
   */
  readonly attemptsMax?: number | undefined
  /**
   * Upper bound on the pause after the first failure, in milliseconds. The bound doubles with each
   * further failure. Default 50, or `backoffMaxMs` if that is less.
   */
  readonly backoffMinMs?: number | undefined
  /**
   * Upper bound on every pause, in milliseconds. Default 2000, or `backoffMinMs` if that is more.
   */
  readonly backoffMaxMs?: number | undefined
}

/**
 * Options for `connect`. An option that is not set is read from the environment variable in
 * parentheses, with the prefix `CONCLAVE_` or else `ETCDCTL_`.
 *
 * Times in variables are Go durations, such as `5s`, `1m30s` or `250ms`. `DIAL_TIMEOUT` and
 * `COMMAND_TIMEOUT` take `0s` for no limit. `INSECURE_SKIP_TLS_VERIFY` is `true` or `false`. With
 * `INSECURE_TRANSPORT=false`, endpoints without a scheme use https.
 */
export interface ConnectOptions {
  /**
   * Client URLs of the members: `http://host:port`, `https://host:port`, `host:port` or
   * `unix:///path`. Default `http://127.0.0.1:2379`.
   *
   * An address without a scheme uses TLS if `tls` is set. For failover, list several members of the
   * same cluster. The client starts with a random one. (`ENDPOINTS`, separated by commas)
   *
   * The client switches to a random healthy endpoint when the one in use
   * - refuses connections, or does not accept one within `connectTimeoutMs`
   * - reports that it is unavailable, that it has no leader, or that it is a learner
   * - has sent no response to pending calls for a second, or within a call's shorter time limit,
   *   and then reports that it has no leader, or does not respond to a status request within
   *   another second
   * - does not respond to pings
   *
   * A write that was never sent, or was rejected for lack of a leader, is retried on any server.
   */
  readonly endpoints?: string | readonly string[] | undefined
  /**
   * Finds the members in DNS SRV records, in place of `endpoints`.
   *
   * (`DISCOVERY_SRV`, `DISCOVERY_SRV_NAME`)
   */
  readonly discovery?: DiscoveryOptions | undefined
  /**
   * Interval for updating the endpoints from the member list, in milliseconds. Default: never.
   *
   * If an update fails, the client adds its initial endpoints back.
   */
  readonly syncIntervalMs?: number | undefined
  /**
   * `{ username, password }`, `{ token }`, or false to ignore the credentials in the environment.
   *
   * A wrong password, or a rejected token that was issued elsewhere, fails with `unauthenticated`.
   * (`USER` and `PASSWORD`, or `USER` as `name:password`)
   */
  readonly auth?: Credentials | TokenCredentials | false | undefined
  /**
   * Certificates and other TLS options, or true for TLS with the CA certificates that Node trusts.
   *
   * (`CACERT`, `CERT`, `KEY`, `INSECURE_SKIP_TLS_VERIFY`, `INSECURE_TRANSPORT`)
   */
  readonly tls?: TlsSettings | boolean | undefined
  /**
   * Time limit for a request, including retries, in milliseconds. May be `Infinity`. Default 5000.
   *
   * When the limit runs out, the client grants up to 5 s again for which the event loop was
   * blocked. Further blocks do not count either, so repeated blocks can make a call take many times
   * as long. The same holds for `connectTimeoutMs`, `keepAliveTimeoutMs` and the `waitMs` of
   * recipes. (`COMMAND_TIMEOUT`)
   */
  readonly timeoutMs?: number | undefined
  /**
   * Time limit for connecting, in milliseconds, after which another endpoint is tried. Default
   * 2000.
   *
   * The lookup of the host name does not count. (`DIAL_TIMEOUT`)
   */
  readonly connectTimeoutMs?: number | undefined
  /**
   * Interval between pings on connections with open calls, in milliseconds. Default and minimum
   * 10000, since etcd closes connections that ping too often. (`KEEPALIVE_TIME`)
   */
  readonly keepAliveIntervalMs?: number | undefined
  /**
   * Time limit for the response to a ping, in milliseconds, after which the connection is closed.
   * Default 5000. (`KEEPALIVE_TIMEOUT`)
   */
  readonly keepAliveTimeoutMs?: number | undefined
  /**
   * Limits for retries: `attemptsMax`, `backoffMinMs` and `backoffMaxMs`. By default, the client
   * retries until `timeoutMs` has passed.
   */
  readonly retry?: RetryOptions | undefined
  /**
   * Whether a member that has no leader must reject calls and streams at once, so that another
   * member is tried. Also applies to `serializable` reads, to which such a member could otherwise
   * respond. Default false.
   */
  readonly requireLeader?: boolean | undefined
  /**
   * Whether calls use the pipeline: `auto` (default) if the server supports it, `off` never, and
   * `require` always.
   *
   * The pipeline is one stream, on which writes are applied exactly once and in order; see
   * `Client.guarantees`. With `require`, calls fail with `unimplemented` if the server does not
   * support it, and writes fail if a full store refuses the pipeline's lease.
   */
  readonly pipeline?: PipelineMode | undefined
  /**
   * TTL in seconds of the lease that identifies this client on the pipeline. Default 60.
   *
   * The client requests the lease before its first write, and revokes it in `close()`, which can
   * keep the process alive for another second. If the lease ends earlier, the writes that were sent
   * and have no response fail with `outcomeUnknown`.
   */
  readonly sessionTtlSeconds?: number | undefined
  /**
   * Whether a client that keeps writing on the pipeline switches from a follower to the leader, if
   * the leader is one of its endpoints. Saves a round trip between members per call. Default true.
   *
   * The client stays if the leader does not accept the stream within 200 ms. Calls keep their
   * order, and none is sent twice. Open watches and keep-alives stay on the follower, so a new
   * watch without a start revision may report a write that has just completed.
   */
  readonly preferLeader?: boolean | undefined
  /**
   * Prefix that the client adds to all keys, as `client.namespace` does. Default: none.
   *
   * `rpc`, `stream`, `cluster` and `maintenance` still apply to the whole cluster.
   */
  readonly namespace?: Bytes | undefined
  /**
   * Logger with the methods `debug`, `info`, `warn` and `error`. Default: warnings become Node's
   * process warnings.
   *
   * It receives internal events (debug), and recipe failures that have no listener (warn).
   */
  readonly log?: Logger | undefined
  /**
   * Transport to the endpoints. Default: gRPC. With a custom transport, endpoints can have any
   * name, and the environment is ignored.
   */
  readonly transport?: Transport | undefined
  /** DNS resolver for `discovery`. Default: Node's. */
  readonly dns?: ServiceRecords | undefined
  /** Environment variables. Default: those of the process; `{}` for none. */
  readonly env?: Environment | undefined
  /** Clock. Override in tests. */
  readonly clock?: Clock | undefined
  /** Random source. Override in tests. */
  readonly random?: Random | undefined
}
