export interface HttpRequest {
  readonly method: string
  readonly url: string
  readonly body: string | null
}

export interface HttpResponse {
  readonly status: number
  readonly text: string
}

/** Rejects if there is no response. */
export type SendHttp = (request: HttpRequest, signal: AbortSignal | null) => Promise<HttpResponse>

/** Sends the request from this process. */
export const sendHttp: SendHttp = async ({ method, url, body }, signal) => {
  const response = await fetch(url, { method, body, signal })
  return { status: response.status, text: await response.text() }
}
