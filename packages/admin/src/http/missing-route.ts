import { SourceError } from './upstream-error.ts'

/**
 * Sends a request for a route that a server may lack, and returns undefined if it does.
 *
 * A proxy responds with its own 404 in two cases: while its server is away, and for a route that it
 * does not pass on. Only the second is an answer. It is told from the first by another route that
 * works between two such responses.
 *
 * @param witness sends a request that the server answers in any case.
 * @throws {SourceError}
 */
export async function unlessRouteIsMissing<T>(
  send: () => Promise<T>,
  witness: () => Promise<unknown>,
): Promise<T | undefined> {
  for (let isServerUp = false; ; isServerUp = true) {
    try {
      return await send()
    } catch (error) {
      if (!(error instanceof SourceError) || error.isWrongPort) throw error
      if (error.status === 404) return undefined
      if (error.foreignStatus !== 404) throw error
      if (isServerUp) return undefined
    }
    await witness()
  }
}
