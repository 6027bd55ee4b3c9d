import { HttpClient, type HttpResponse } from './client.ts'

/** Large enough for the statistics of about 100,000 clients. */
const MAX_RESPONSE_BYTES = 256 * 1024 * 1024

/**
 * Sends one GET request on a connection of its own. Use this instead of `fetch`, which refuses the
 * ports that browsers block, such as 4190 and 6000.
 *
 * @param timeoutMs from the call to the last byte of the response.
 */
export async function getOnce(
  url: string,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<HttpResponse> {
  const client = new HttpClient({
    connectTimeoutMs: timeoutMs,
    requestTimeoutMs: timeoutMs,
    maxResponseBytes: MAX_RESPONSE_BYTES,
  })
  try {
    return await client.request(new URL(url), { method: 'GET', ...(signal && { signal }) })
  } finally {
    client.close()
  }
}
