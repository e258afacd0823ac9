/** Versions of this release and of the etcd API that it implements. */

/** The etcd release whose API the server implements, reported as `Status.version`. */
export const ETCD_VERSION = '3.7.1'

/** Cluster version for {@link ETCD_VERSION}. */
export const CLUSTER_VERSION = '3.7.0'

/** Version of the stored data, reported as `Status.storageVersion`. */
export const STORAGE_VERSION = '3.7.0'

/** Version of this package, as in package.json. Members never compare it. */
export const CONCLAVE_VERSION = '0.8.0'
