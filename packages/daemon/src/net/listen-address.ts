import { lstatSync, unlinkSync } from 'node:fs'
import { type AddressInfo, connect, type ListenOptions, type Server } from 'node:net'
import { StartupError } from '../process/startup-error.ts'

/** Where a daemon listens. An empty host means every interface. */
export type ListenAddress =
  | { readonly kind: 'tcp'; readonly host: string; readonly port: number }
  | { readonly kind: 'unix'; readonly path: string }

/** A listener that can't be opened: `listen (<address>) failed - <reason>`. */
export class ListenError extends StartupError {
  override readonly name = 'ListenError'
  override readonly code = 'ERR_LISTEN'
  readonly address: string

  constructor(address: string, reason: string, cause?: unknown) {
    super(`listen (${address}) failed - ${reason}`, { cause })
    this.address = address
  }
}

const MAX_PORT = 65_535
/** As in Go, this listens on IPv6 too where the system has it. Node does that when it is given no host. */
const WILDCARD = '0.0.0.0'
/** The kernel lowers this to its own limit, `somaxconn` on Linux, which is what Go uses. Node's default is 511. */
const BACKLOG = 65_535

/**
 * Reads `0.0.0.0:4150`, `:4150`, `[::1]:4150` or, as anything that doesn't split as host and port, the path
 * of a Unix socket.
 *
 * @throws {ListenError} for an empty address or a port that isn't one.
 */
export function parseListenAddress(text: string): ListenAddress {
  if (text === '') throw new ListenError(text, 'the address is empty')
  const match = /^(?:\[([^[\]]*)\]|([^[\]:/]*)):([^:/]*)$/.exec(text)
  if (match === null) return { kind: 'unix', path: text }
  const [, bracketed, plain = '', portText = ''] = match
  const port = portText === '' ? 0 : Number(portText)
  if (!/^[0-9]*$/.test(portText) || port > MAX_PORT) {
    throw new ListenError(text, `invalid port ${JSON.stringify(portText)}`)
  }
  return { kind: 'tcp', host: bracketed ?? plain, port }
}

/** A host and port, or path, in the form `parseListenAddress` reads. */
export function formatListenAddress(address: ListenAddress): string {
  if (address.kind === 'unix') return address.path
  return hostPort(address.host, address.port)
}

/** `127.0.0.1:4150` or `[::1]:4150`, with a plain host. */
export function hostPort(host: string, port: number): string {
  const plain = plainHost(host)
  return plain.includes(':') ? `[${plain}]:${port}` : `${plain}:${port}`
}

/** `::ffff:127.0.0.1`, an IPv4 address mapped to IPv6, as `127.0.0.1`; any other address unchanged. */
export function plainHost(host: string): string {
  return host.startsWith('::ffff:') && host.includes('.') ? host.slice(7) : host
}

/** Whether an address, as it is bound, is a TCP port that only this machine can reach. */
export function isLoopback(bound: string): boolean {
  return /^(?:127\.[\d.]+|\[::1\]):\d+$/.test(bound)
}

/** Whether the text is `host:port`, with both parts present. */
export function isHostPort(text: string): boolean {
  try {
    const address = parseListenAddress(text)
    return address.kind === 'tcp' && address.host !== '' && address.port > 0
  } catch {
    return false
  }
}

/**
 * Opens a listener and waits until it is bound. Replaces a Unix socket that a dead process left behind.
 *
 * @returns the address it is bound to, with the port that the system chose for 0.
 * @throws {ListenError}
 */
export async function listen(server: Server, text: string): Promise<ListenAddress> {
  const address = parseListenAddress(text)
  // Node cannot listen on a path that is a number.
  if (Number(text) >= 0)
    throw new ListenError(text, `expected host:port, such as 127.0.0.1:${text} or :${text}`)
  if (address.kind === 'unix') await removeStaleSocket(address.path)
  return new Promise((resolve, reject) => {
    const onError = (error: NodeJS.ErrnoException): void => {
      server.off('listening', onListening)
      reject(new ListenError(text, listenReason(text, address, error), error))
    }
    const onListening = (): void => {
      server.off('error', onError)
      const bound = boundAddress(server)
      // Programs connect to the reported address, which must work without IPv6 too.
      const isWildcard = address.kind === 'tcp' && address.host === WILDCARD
      resolve(isWildcard && bound.kind === 'tcp' ? { ...bound, host: WILDCARD } : bound)
    }
    server.once('error', onError).once('listening', onListening)
    server.listen({ ...bindOptions(address), backlog: BACKLOG })
  })
}

function bindOptions(address: ListenAddress): ListenOptions {
  if (address.kind === 'unix') return { path: address.path }
  const { host, port } = address
  return host === '' || host === WILDCARD ? { port } : { host, port }
}

/** Leaves everything else in place, for `listen` to report: a socket in use, another kind of file. */
async function removeStaleSocket(path: string): Promise<void> {
  try {
    const before = lstatSync(path)
    if (!before.isSocket() || !(await refusesConnections(path))) return
    // Another process may have replaced it in the meantime.
    if (lstatSync(path).ctimeMs === before.ctimeMs) unlinkSync(path)
  } catch {
    // There is none, or it cannot be removed.
  }
}

function refusesConnections(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ path }, () => {
      socket.destroy()
      resolve(false)
    })
    socket.on('error', ({ code }: NodeJS.ErrnoException) => resolve(code === 'ECONNREFUSED'))
  })
}

function boundAddress(server: Server): ListenAddress {
  const bound: AddressInfo | string | null = server.address()
  if (bound === null) throw new TypeError('the server is not listening')
  return typeof bound === 'string'
    ? { kind: 'unix', path: bound }
    : { kind: 'tcp', host: bound.address, port: bound.port }
}

const BIND_REASONS: Readonly<Record<string, string>> = {
  EADDRINUSE: 'address already in use',
  EACCES: 'permission denied',
  EADDRNOTAVAIL: 'cannot assign requested address',
  ENOENT: 'no such file or directory',
}

function listenReason(text: string, address: ListenAddress, error: NodeJS.ErrnoException): string {
  const network = address.kind
  if (error.code === 'ENOTFOUND' && address.kind === 'tcp') {
    return `listen ${network}: lookup ${address.host}: no such host`
  }
  const reason = BIND_REASONS[error.code ?? '']
  return reason === undefined ? error.message : `listen ${network} ${text}: bind: ${reason}`
}
