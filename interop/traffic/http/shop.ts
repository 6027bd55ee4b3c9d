// A stateful application behind nginx. Order ids count across all clients, so its state depends on the order of writes.

import { spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import path from 'node:path'
import { buffer } from 'node:stream/consumers'

import { findFreePort, TempFolder, until } from '@tsq/testing'

const PAGE = `<!doctype html><link rel="icon" href="data:,"><body><script>
(async () => {
  const order = await (await fetch('/orders', { method: 'POST', body: '{"item":"thé","count":12}' })).json()
  await Promise.all([1, 2, 3, 4].map(async (id) => (await fetch('/orders/' + id)).text()))
  const form = new FormData()
  form.set('photo', new Blob([new Uint8Array(70000).map((_, i) => i)]))
  await (await fetch('/files/photo', { method: 'PUT', body: form })).text()
  document.body.textContent = 'ordered ' + order.id
})()
</script>`

const LOG_FORMAT = `$request_method $request_uri $status "$http_user_agent" "$http_cookie" "$http_authorization" "$content_type" "$http_accept_encoding" $sent_http_content_encoding`

interface Order {
  readonly id: number
  readonly item: string
  readonly count: number
  readonly by: string
}

export class Shop implements AsyncDisposable {
  readonly orders = new Map<number, Order>()
  /** The SHA-256 of each upload. */
  readonly files = new Map<string, string>()
  port = 0
  readonly #hasRegressions: boolean
  readonly #folder = new TempFolder('shop')
  readonly #server = createServer((request, response) => void this.#handle(request, response))
  #lastId = 0
  #stopNginx = async (): Promise<void> => {}

  private constructor(hasRegressions: boolean) {
    this.#hasRegressions = hasRegressions
  }

  /** @param hasRegressions changes one status, one header and one JSON field, and the order of all keys */
  static async start(hasRegressions = false): Promise<Shop> {
    const shop = new Shop(hasRegressions)
    await shop.#listen()
    return shop
  }

  get url(): string {
    return `http://127.0.0.1:${this.port}`
  }

  get accessLog(): string[] {
    return readFileSync(this.#folder.at('access.log'), 'utf8').split('\n').slice(0, -1)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stopNginx()
    this.#server.close().closeAllConnections()
    this.#folder[Symbol.dispose]()
  }

  async #listen(): Promise<void> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening')
    this.port = await findFreePort()
    const folder = this.#folder
    const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
    writeFileSync(
      folder.at('nginx.conf'),
      `daemon off; master_process off; pid nginx.pid; error_log stderr; events {}
      http {
        log_format requests '${LOG_FORMAT}'; access_log access.log requests;
        ${temporary.map((name) => `${name}_temp_path ${name};`).join(' ')}
        gzip on; gzip_types application/json; gzip_min_length 1; client_max_body_size 10m;
        server {
          listen 127.0.0.1:${this.port};
          location / { proxy_pass http://127.0.0.1:${(this.#server.address() as AddressInfo).port}; }
        }
      }`,
    )
    const flags = ['-p', folder.path + path.sep, '-c', 'nginx.conf', '-e', 'stderr']
    const nginx = spawn('nginx', flags, { stdio: 'ignore' })
    const exited = once(nginx, 'exit')
    this.#stopNginx = async () => {
      nginx.kill()
      await exited
    }
    await until('nginx listens', () => existsSync(folder.at('nginx.pid')))
  }

  async #handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = await buffer(request)
    const [, kind, name = ''] = request.url!.split('?')[0]!.split('/')
    if (kind === '') {
      response.writeHead(200, {
        'Content-Type': 'text/html; charset=utf-8',
        'Set-Cookie': 'visitor=7',
      })
      response.end(PAGE)
      return
    }
    const [status, fields] =
      kind === 'files' ? this.#upload(name, body) : this.#order(request, Number(name), body)
    const entries = Object.entries({ ...fields, meta: { time: performance.now() } })
    const isList = kind === 'orders' && name === '' && request.method === 'GET'
    response.writeHead(status, {
      'Content-Type': 'application/json',
      'Cache-Control': this.#hasRegressions && isList ? 'max-age=60' : 'no-store',
    })
    response.end(
      JSON.stringify(Object.fromEntries(this.#hasRegressions ? entries.toReversed() : entries)),
    )
  }

  #upload(name: string, body: Buffer): [number, object] {
    this.files.set(name, createHash('sha256').update(body).digest('hex'))
    return [201, { name, bytes: body.length }]
  }

  #order({ method, headers }: IncomingMessage, id: number, body: Buffer): [number, object] {
    if (method === 'POST') {
      const by = headers.cookie ?? headers.authorization ?? ''
      const order = { ...(JSON.parse(body.toString()) as Order), id: ++this.#lastId, by }
      this.orders.set(order.id, order)
      return [201, order]
    }
    if (id === 0) return [200, { orders: [...this.orders.values()] }]
    const order = this.orders.get(id)
    if (order === undefined) return [this.#hasRegressions && method === 'DELETE' ? 500 : 404, {}]
    if (method === 'DELETE') this.orders.delete(id)
    if (method === 'PATCH')
      this.orders.set(id, { ...order, ...(JSON.parse(body.toString()) as object) })
    if (method !== 'GET') return [200, { id }]
    const total = order.count * 2.5
    return [200, { ...order, total: this.#hasRegressions ? Math.floor(total) : total }]
  }
}
