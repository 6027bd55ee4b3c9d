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

async function request<Result>(method: string, url: string, body?: unknown): Promise<Result> {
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
    throw new ApiFailure(0, 'ERROR: failed to connect to nsqadmin')
  }
}

export function get<Result>(
  path: string,
  params?: Readonly<Record<string, string | undefined>>,
): Promise<Result> {
  return request('GET', apiUrl(path, params))
}

export function post<Result>(path: string, body: unknown): Promise<Result> {
  return request('POST', apiUrl(path), body)
}

export function put<Result>(
  path: string,
  params: Readonly<Record<string, string | undefined>>,
  body: unknown,
): Promise<Result> {
  return request('PUT', apiUrl(path, params), body)
}

export function remove<Result>(path: string, body?: unknown): Promise<Result> {
  return request('DELETE', apiUrl(path), body)
}
