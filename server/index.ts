/** Public API of `conclave/server`: runs a member or a whole cluster inside a process. */

export type { Log, LogFields, Logger } from '../client/host/log.js'
export {
  ConfigError,
  type DiscoveringMember,
  type InitialCluster,
  type MemberOptions,
} from './config/config.js'
export type { MemberTlsOptions, TlsVersion } from './config/tls-options.js'
export { createLog, type LogLevel } from './host/log/log-pino.js'
export { InProcessNetwork } from './host/network/network-inprocess.js'
export { BootError } from './member/boot.js'
export { type Cluster, type ClusterOptions, startCluster } from './start-cluster.js'
export { type Server, type ServerOptions, startServer } from './start-server.js'
