// Decides whether a lookup carries the client's secret. A client that was given TLS never sends it
// over plain HTTP.

import type { ConnectionOptions as TlsOptions } from 'node:tls'

import { parseObject } from '../json.ts'

/** How an nsqd that gossips asks for a secret. It names its HTTPS port, if it has one. */
const NSQD_CHALLENGE = /^Basic realm="nsqd"(?:, https_port=(\d{1,5}))?/

export interface Login {
  /** Sent as a bearer token, unless empty. */
  readonly authSecret: string
  /** Whether only an nsqd gets the secret, once it asks for it. */
  readonly isForNsqdOnly?: boolean
  /** For `https://`: `ca`, `cert`, `key` and so on. */
  readonly tls?: TlsOptions | undefined
  /** Set if connections to nsqd use TLS, which checks the name that they are given. */
  readonly nsqdTls?: TlsOptions | undefined
}

export interface HttpResponse {
  readonly status: number
  readonly text: string
  /** The header `WWW-Authenticate`. */
  readonly challenge: string | undefined
}

interface Options {
  readonly authSecret: string
  readonly lookupdAuthorization: boolean
  readonly lookupdTls: TlsOptions | undefined
  readonly tls: TlsOptions | boolean
}

export function loginOf({ authSecret, lookupdAuthorization, lookupdTls, tls }: Options): Login {
  const nsqdTls = tls === true ? {} : tls || undefined
  return { authSecret, isForNsqdOnly: !lookupdAuthorization, tls: lookupdTls, nsqdTls }
}

/** Whether a secret would travel in plain text, although the client was given TLS. */
export function lacksTls(url: URL, { tls, nsqdTls }: Login): boolean {
  return url.protocol !== 'https:' && (tls ?? nsqdTls) !== undefined
}

/** The secret for the first request to an address; empty for none. */
export function firstSecretFor(url: URL, login: Login): string {
  return login.isForNsqdOnly === true || lacksTls(url, login) ? '' : login.authSecret
}

/**
 * Where to repeat a request with the secret, after an nsqd has refused it without. Undefined if the
 * response is no such refusal, or there is no safe address.
 */
export function loginUrlAfter(url: URL, response: HttpResponse, login: Login): URL | undefined {
  const asked = response.status === 401 ? NSQD_CHALLENGE.exec(response.challenge ?? '') : null
  if (!lacksTls(url, login)) return asked === null ? undefined : url
  const required = response.status === 403 ? parseObject(response.text)?.['https_port'] : undefined
  const port = Number(asked?.[1] ?? required)
  if (!Number.isInteger(port) || port < 1 || port > 65_535) return undefined
  const secure = new URL(url)
  secure.protocol = 'https:'
  secure.port = String(port)
  return secure
}
