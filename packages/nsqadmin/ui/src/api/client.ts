// The HTTP client for nsqadmin's API.

import { parseJson } from '@tsq/daemon/json'

import type { ApiError } from '../../../src/api.ts'
import { basePath } from './base-path.ts'

/** Only for a lost connection. nsqadmin limits its own requests, and a page may need several in a row. */
const TIMEOUT_MS = 600_000

/** A failed request. `status` is 0 if the server was unreachable. `message` is for display. */
export class ApiFailure extends Error {
  override readonly name = 'ApiFailure'
  readonly status: number

  constructor(status: number, message: string) {
    super(message)
    this.status = status
  }

  get isDenied(): boolean {
    return this.status === 401 || this.status === 403
  }
}

const logins = new EventTarget()

/** Says that the login may have ended or changed. */
export function doubtLogin(): void {
  logins.dispatchEvent(new Event('doubt'))
}

/** Returns a function that removes the listener. */
export function onLoginDoubt(listener: () => void): () => void {
  logins.addEventListener('doubt', listener)
  return () => logins.removeEventListener('doubt', listener)
}

let csrfToken = ''

/** Sent with every request that changes something. It comes with the session. */
export function setCsrfToken(token: string): void {
  csrfToken = token
}

export function apiUrl(
  path: string,
  params: Readonly<Record<string, string | undefined>> = {},
): string {
  const given = Object.entries(params).filter(([, value]) => value !== undefined && value !== '')
  const search = new URLSearchParams(given as [string, string][]).toString()
  return `${basePath}/api${path}${search === '' ? '' : `?${search}`}`
}

export async function request<Result>(
  method: string,
  url: string,
  body?: unknown,
): Promise<Result> {
  const isWrite = method !== 'GET'
  const response = await send(url, {
    method,
    headers: {
      accept: 'application/json',
      ...(isWrite && { 'x-csrf-token': csrfToken }),
      ...(body !== undefined && { 'content-type': 'application/json' }),
    },
    ...(body !== undefined && { body: JSON.stringify(body) }),
    signal: AbortSignal.timeout(TIMEOUT_MS),
  })
  if ([401, 403].includes(response.status) && url !== apiUrl('/session')) doubtLogin()
  const text = await response.text()
  let parsed: unknown
  try {
    parsed = parseJson(text)
  } catch (error) {
    if (response.ok) {
      throw new ApiFailure(response.status, `ERROR: failed to decode JSON - ${String(error)}`)
    }
    throw new ApiFailure(response.status, `${response.status} ${response.statusText}`)
  }
  if (response.ok) return parsed as Result
  throw new ApiFailure(response.status, errorTextOf(response, parsed))
}

function errorTextOf({ statusText }: Response, parsed: unknown): string {
  const { message = statusText, detail } = parsed as Partial<ApiError>
  return detail === undefined ? message : `${message}: ${detail}`
}

/** Fetches the error for a refused event stream, which EventSource does not expose. */
export async function refusalOf(url: string): Promise<string> {
  const cancel = new AbortController()
  try {
    const response = await send(url, { signal: cancel.signal })
    if (response.ok) return 'The connection was lost.'
    return errorTextOf(response, await response.json())
  } catch (error) {
    return error instanceof Error ? error.message : String(error)
  } finally {
    cancel.abort()
  }
}

async function send(url: string, init: RequestInit): Promise<Response> {
  try {
    return await fetch(url, init)
  } catch {
    throw new ApiFailure(
      0,
      'nsqadmin cannot be reached. Check your connection, and that it is running.',
    )
  }
}

export function get<Result>(
  path: string,
  params?: Readonly<Record<string, string | undefined>>,
): Promise<Result> {
  return request('GET', apiUrl(path, params))
}
