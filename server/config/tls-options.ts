/** The TLS options of a member. Each corresponds to one of etcd's flags. */

/**
 * TLS options for `https://` and `unixs://` URLs. Files are in PEM format, and are read again when
 * they change. By default no file is set, lists are empty and switches are off.
 */
export interface MemberTlsOptions {
  /** Certificate for client URLs, followed by those of intermediate authorities. */
  readonly certFile?: string
  /** Private key of `certFile`, not encrypted. */
  readonly keyFile?: string
  /** Authorities of client certificates. If set, every client must present a certificate. */
  readonly trustedCaFile?: string
  /** Whether clients must present a certificate, whose common name (CN) counts as their user. */
  readonly clientCertAuth?: boolean
  /** List of revoked client certificates, in PEM or DER format. */
  readonly clientCrlFile?: string
  /** Host names or addresses. A client's certificate must be valid for one of them. */
  readonly clientCertAllowedHostname?: readonly string[]
  /** Checked, but not used: etcd connects to its own client URLs with this certificate. */
  readonly clientCertFile?: string
  /** Private key of `clientCertFile`. */
  readonly clientKeyFile?: string
  /** Whether to create a self-signed certificate for client URLs if `certFile` is not set. */
  readonly autoTls?: boolean
  /** Certificate for peer URLs, and for connections to other members. */
  readonly peerCertFile?: string
  /** Private key of `peerCertFile`, not encrypted. */
  readonly peerKeyFile?: string
  /** Authorities of the members' certificates. If set, every member must present a certificate. */
  readonly peerTrustedCaFile?: string
  /** Whether members that connect must present a certificate. */
  readonly peerClientCertAuth?: boolean
  /** List of revoked certificates of members, in PEM or DER format. */
  readonly peerCrlFile?: string
  /** Common names (CN). A member's certificate must have one of them. */
  readonly peerCertAllowedCn?: readonly string[]
  /** Host names or addresses. A member's certificate must be valid for one of them. */
  readonly peerCertAllowedHostname?: readonly string[]
  /** Certificate for connections to other members. Default: `peerCertFile`. */
  readonly peerClientCertFile?: string
  /** Private key of `peerClientCertFile`. */
  readonly peerClientKeyFile?: string
  /** Whether a member may connect from an address that its certificate does not name. */
  readonly peerSkipClientSanVerification?: boolean
  /**
   * Whether to create a self-signed certificate for peer URLs if `peerCertFile` is not set. Members
   * then do not verify each other.
   */
  readonly peerAutoTls?: boolean
  /** Years for which a self-signed certificate is valid, 1 to 1,000. Default 1. */
  readonly selfSignedCertValidityYears?: number
  /** Default `TLS1.2`. */
  readonly tlsMinVersion?: TlsVersion
  /** Default `TLS1.3`. */
  readonly tlsMaxVersion?: TlsVersion
  /** IANA names of the cipher suites for TLS 1.2. Default: ECDHE with AES-GCM or ChaCha20. */
  readonly cipherSuites?: readonly string[]
}

/** A version of the TLS protocol. */
export type TlsVersion = 'TLS1.2' | 'TLS1.3'

/** The type of each option. */
export const TLS_OPTION_TYPES = {
  certFile: 'string',
  keyFile: 'string',
  trustedCaFile: 'string',
  clientCertAuth: 'boolean',
  clientCrlFile: 'string',
  clientCertAllowedHostname: 'strings',
  clientCertFile: 'string',
  clientKeyFile: 'string',
  autoTls: 'boolean',
  peerCertFile: 'string',
  peerKeyFile: 'string',
  peerTrustedCaFile: 'string',
  peerClientCertAuth: 'boolean',
  peerCrlFile: 'string',
  peerCertAllowedCn: 'strings',
  peerCertAllowedHostname: 'strings',
  peerClientCertFile: 'string',
  peerClientKeyFile: 'string',
  peerSkipClientSanVerification: 'boolean',
  peerAutoTls: 'boolean',
  selfSignedCertValidityYears: 'number',
  tlsMinVersion: 'string',
  tlsMaxVersion: 'string',
  cipherSuites: 'strings',
} as const
