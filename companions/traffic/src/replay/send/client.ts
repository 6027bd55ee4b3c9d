// Hot with --speed=max: an HTTP/1.1 client for one request at a time. It reads responses with the recorder's parser, so
// it accepts whatever a recording can hold.

import { connect, isIP, type Socket } from 'node:net'
import { connect as connectTls, type ConnectionOptions } from 'node:tls'

import { hasBody, headerOf, isInterim, type ResponseHead } from '../../http/exchange.ts'
import { RESPONSES } from '../../http/grammar.ts'
import { MessageReader } from '../../http/message-reader.ts'
import { headersAt, hostAt, type Rewritten } from '../http/rewriter.ts'
import { CONNECT_TIMEOUT_MS, type HttpTarget } from '../http/targets.ts'

/** Many servers close an idle connection after five seconds, and a request that crosses the close is lost. */
const IDLE_MS = 4_000
/** Subtracted from the timeout that a server announces. */
const IDLE_MARGIN_MS = 2_000
const METHOD_WITH_BODY = /^(?:POST|PUT|PATCH|QUERY|PROPFIND|PROPPATCH)$/

export interface ResponseHandler {
  /** Called just before the request is written, which happens at most once. */
  onWrite(): void
  onHead(head: ResponseHead): void
  onData(chunk: Buffer): void
  /** Called once, last, and never from within `send`. */
  onEnd(error?: Error): void
}

export class Client {
  readonly #target: HttpTarget
  readonly #tls: ConnectionOptions | undefined
  #socket: Socket | undefined
  #serverName = ''
  #session: Buffer | undefined
  #request: Rewritten | undefined
  #handler: ResponseHandler | undefined
  #isWritten = false
  #isComplete = false
  #idleMs = 0
  #usableUntilMs = 0

  constructor(target: HttpTarget, tls: ConnectionOptions) {
    this.#target = target
    this.#tls = target.origin.startsWith('https:') ? tls : undefined
  }

  send(request: Rewritten, handler: ResponseHandler): void {
    this.#request = request
    this.#handler = handler
    // A server may close after a response without saying so. One turn of the event loop usually shows that.
    setImmediate(this.#begin, handler)
  }

  /** Closes the connection, and ends the current request with this error. */
  abort(error: Error): void {
    this.#disconnect()
    this.#end(error)
  }

  readonly #begin = (handler: ResponseHandler): void => {
    if (handler !== this.#handler) return
    const name = this.#tls === undefined ? '' : serverNameOf(hostAt(this.#request!, this.#target))
    if (name !== this.#serverName) this.#session = undefined
    if (name !== this.#serverName || performance.now() > this.#usableUntilMs) this.#disconnect()
    this.#serverName = name
    if (this.#socket === undefined) this.#connect()
    else this.#write(this.#socket)
  }

  #connect(): void {
    const { host, port } = this.#target
    const socket: Socket =
      this.#tls === undefined
        ? connect({ host, port })
        : connectTls({
            ...this.#tls,
            host,
            port,
            servername: this.#serverName,
            session: this.#session,
            ALPNProtocols: ['http/1.1'],
          }).on('session', (session: Buffer) => (this.#session = session))
    const reader = this.#newReader()
    let isConnected = false
    const fail = (error: Error): void => {
      if (socket !== this.#socket) return
      if (isConnected && !this.#isWritten) this.#disconnect()
      else this.abort(error)
    }
    this.#socket = socket.setNoDelay().setKeepAlive(true, 60_000).setTimeout(CONNECT_TIMEOUT_MS)
    socket.on('error', fail).on('timeout', () => fail(new Error('timed out')))
    socket.once(this.#tls === undefined ? 'connect' : 'secureConnect', () => {
      isConnected = true
      this.#write(socket.setTimeout(0))
    })
    socket.on('data', (bytes: Buffer) => {
      if (socket !== this.#socket) return
      if (this.#isWritten) reader.read(bytes, 0)
      if (this.#isComplete) {
        // Bytes that are left over in either direction would become part of the next exchange.
        const left = reader.unreadBytes + reader.skippedBytes + reader.pendingBytes
        if (this.#idleMs <= 0 || left + socket.writableLength > 0) this.#disconnect()
        this.#usableUntilMs = performance.now() + this.#idleMs
        this.#end()
      } else if (!this.#isWritten || reader.skippedBytes > 0)
        fail(new Error('the response is not valid HTTP/1.x'))
    })
    socket.on('end', () => {
      if (socket !== this.#socket) return
      reader.end('aborted', true)
      if (this.#isComplete) {
        this.#disconnect()
        this.#end()
      } else fail(new Error('other side closed'))
    })
  }

  #newReader(): MessageReader<ResponseHead> {
    const reader: MessageReader<ResponseHead> = new MessageReader(
      RESPONSES,
      {
        onHead: (head) => {
          if (this.#isComplete) reader.stop()
          if (this.#isComplete || isInterim(head.status)) return false
          this.#idleMs = idleMsAfter(this.#request!, head)
          this.#handler!.onHead(head)
          return hasBody(this.#request!.method, head.status)
        },
        onBody: (chunk) => this.#handler!.onData(chunk),
        onMessage: ({ status }, wireBytes) => {
          this.#isComplete ||= wireBytes > 0 && !isInterim(status)
        },
        onLoss: () => {},
      },
      0,
    )
    return reader
  }

  #write(socket: Socket): void {
    const request = this.#request!
    const { method, path, body } = request
    const headers = headersAt(request, this.#target)
    let head = `${method} ${this.#target.prefix}${path} HTTP/1.1\r\nhost: ${hostAt(request, this.#target)}\r\nconnection: keep-alive\r\n`
    for (let i = headers[0] === 'host' ? 2 : 0; i < headers.length; i += 2)
      head += `${headers[i]}: ${headers[i + 1]}\r\n`
    if (body.length > 0 || METHOD_WITH_BODY.test(method))
      head += `content-length: ${body.length}\r\n`
    this.#isWritten = true
    this.#handler!.onWrite()
    if (body.length === 0) socket.write(`${head}\r\n`, 'latin1')
    else {
      socket.cork()
      socket.write(`${head}\r\n`, 'latin1')
      socket.write(body)
      socket.uncork()
    }
  }

  #disconnect(): void {
    this.#socket?.destroy()
    this.#socket = undefined
  }

  #end(error?: Error): void {
    const handler = this.#handler
    this.#handler = this.#request = undefined
    this.#isWritten = this.#isComplete = false
    handler?.onEnd(error)
  }
}

/** How long the connection may be reused after this response; 0 or less for not at all. */
function idleMsAfter(
  { method, body }: Rewritten,
  { status, version, headers }: ResponseHead,
): number {
  // Some servers send a body where none belongs, or leave an unexpected one unread.
  if (method === 'HEAD' || status === 101 || (body.length > 0 && !METHOD_WITH_BODY.test(method)))
    return 0
  if (!hasBody(method, status) && Number(headerOf(headers, 'content-length')) > 0) return 0
  const connection = headerOf(headers, 'connection') ?? ''
  if (/close/i.test(connection) || (version === '1.0' && !/keep-alive/i.test(connection))) return 0
  const seconds = /timeout=(\d+)/.exec(headerOf(headers, 'keep-alive') ?? '')?.[1]
  return seconds === undefined ? IDLE_MS : Number(seconds) * 1_000 - IDLE_MARGIN_MS
}

/** Empty for an IP address, which TLS does not allow as a name. */
function serverNameOf(host: string): string {
  const name = host.replace(/:\d+$/, '').replace(/^\[|\]$/g, '')
  return isIP(name) === 0 ? name : ''
}
