/** Public API of `conclave/server`: runs a member or a whole cluster inside a process. */

export type { Log, LogFields, Logger } from '../client/host/log.js'
export { ConfigError } from './config/config.js'
export type { DiscoveringMember, InitialCluster } from './config/initial-cluster.js'
export type { MemberOptions, MemberTlsOptions, TlsVersion } from './config/options.js'
export { createLog, type LogLevel } from './host/log/log-pino.js'
export { InProcessNetwork } from './host/network/network-inprocess.js'
export { BootError } from './member/boot.js'
export { type Cluster, type ClusterOptions, startCluster } from './start-cluster.js'
export { type Server, type ServerOptions, startServer } from './start-server.js'
