import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { after } from 'node:test'

import type { Logger } from '@tsq/daemon'
import { TempFolder } from '@tsq/testing'

import type { FeedsOptions } from '../../src/options.ts'
import { TestService } from './service.ts'

// oxlint-disable-next-line typescript/no-explicit-any -- tests assert on the shape of responses
export type Json = any

export const ACTIVITY = { actor: 'SU:ann', verb: 'post', object: 'post:1' }

export function sign(claims: object): string {
  const parts = [{ alg: 'HS256', typ: 'JWT' }, claims].map((part) =>
    Buffer.from(JSON.stringify(part)).toString('base64url'),
  )
  return [
    ...parts,
    createHmac('sha256', 'secret').update(parts.join('.')).digest('base64url'),
  ].join('.')
}

export const SERVER_TOKEN = sign({ resource: '*', action: '*', feed_id: '*' })

/** Starts a service that requires tokens, for the rest of the test file. */
export async function startWithSecret(
  options: Partial<FeedsOptions>,
  logger?: Logger,
): Promise<TestService> {
  const folder = new TempFolder('feeds-secret')
  const apiSecretFile = folder.at('secrets')
  writeFileSync(apiSecretFile, 'key:secret\n')
  const service = await TestService.start({ apiSecretFile, ...options }, logger)
  after(async () => {
    await service[Symbol.asyncDispose]()
    folder[Symbol.dispose]()
  })
  return service
}

/** Plain HTTP requests with one token. A request is written as `POST feed/user/ann/`. */
export class Api {
  readonly #url: string
  readonly #headers: Readonly<Record<string, string>>

  constructor(url: string, token = SERVER_TOKEN, headers: Record<string, string> = {}) {
    this.#url = url
    this.#headers = { authorization: token, ...headers }
  }

  as(user: string): Api {
    return new Api(this.#url, sign({ user_id: user }))
  }

  fetch(request: string, body?: object | string, headers = {}): Promise<Response> {
    const [method = '', path = ''] = request.split(' ')
    const url = new URL(path, `${this.#url}v1.0/`)
    url.search += `${url.search === '' ? '' : '&'}api_key=key`
    const text = typeof body === 'object' ? JSON.stringify(body) : body
    return fetch(url, {
      method,
      body: text ?? null,
      headers: { ...this.#headers, ...headers },
    })
  }

  /** Returns the response without its `duration`. */
  async ok(request: string, body?: object | string): Promise<Json> {
    const response = await this.fetch(request, body)
    const text = await response.text()
    assert.ok(response.ok, `${request}: ${text}`)
    const { duration, ...fields } = JSON.parse(text)
    assert.match(duration, /ms$/)
    return fields
  }

  /** Also checks that the error has Stream's shape. */
  async fails(
    status: number,
    detail: RegExp,
    request: string,
    body?: object | string,
  ): Promise<void> {
    const response = await this.fetch(request, body)
    const error: Json = await response.json()
    assert.equal(response.status, status, `${request}: ${JSON.stringify(error)}`)
    assert.deepEqual(Object.keys(error), ['detail', 'status_code', 'code', 'exception', 'duration'])
    assert.equal(error.status_code, status)
    assert.match(error.detail, detail)
  }

  /** One field of each activity in a feed such as `user/ann/?limit=5`. */
  async read(feed: string, field = 'object'): Promise<Json[]> {
    const { results } = await this.ok(`GET feed/${feed}`)
    return results.map((one: Json) => one[field])
  }
}
