/** The flags of `conclave server` for HTTP, monitoring, maintenance and recovery. */

import type { ServerFlag } from './server-flags.js'

/** Flags by name, in the order of the help text. */
export const OPERATION_FLAGS: Readonly<Record<string, ServerFlag>> = {
  'listen-client-http-urls': [
    'urls',
    'URLs to serve HTTP on; the client URLs then serve only gRPC',
    'urls',
  ],
  'listen-metrics-urls': ['urls', 'Additional URLs for metrics and health checks', 'urls'],
  'enable-grpc-gateway': ['bool', 'Serve the API as JSON over HTTP (default true)', 'bool'],
  cors: ['origins', "Origins from which browsers may send requests (default '*')", 'list'],
  'host-whitelist': [
    'hosts',
    "Host names that HTTP requests without TLS may name (default '*')",
    'list',
  ],
  'enable-v2': ['bool', 'Serve the v2 API under /v2/ (default false)', 'bool'],
  'enable-pprof': ['bool', 'Serve profiles under /debug/pprof/ (default false)', 'bool'],
  metrics: [
    'basic|extensive',
    "Detail of the metrics; extensive adds histograms of gRPC calls (default 'basic')",
    'text',
  ],
  'warning-apply-duration': [
    'duration',
    'Warn if applying a request takes longer (default 100ms)',
    'duration',
  ],
  'warning-unary-request-duration': [
    'duration',
    'Warn if a unary call takes longer (default 300ms)',
    'duration',
  ],
  'audit-log': ['path', 'File that records which user changed what', 'text'],
  'corrupt-check-time': [
    'duration',
    "Interval between comparisons of the members' data; 0: never (default 0s)",
    'duration',
  ],
  'compact-hash-check-time': [
    'duration',
    'Interval between the comparisons of the gate CompactHashCheck (default 1m)',
    'duration',
  ],
  'bootstrap-defrag-threshold-megabytes': [
    'n',
    'Defragment at the start if that frees this many MiB; 0: never (default 0)',
    'uint',
  ],
  'force-new-cluster': [
    'bool',
    'Remove all other members at the start, after a lost majority (default false)',
    'bool',
  ],
  'auto-promote-learners': [
    'bool',
    'As leader, promote learners that have caught up (default false)',
    'bool',
  ],
}
