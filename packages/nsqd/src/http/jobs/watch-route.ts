import type { Socket } from 'node:net'

import { bodyText, HttpError, HttpReply, JSON_TYPE, type Route } from '@tsq/daemon'
import type { HttpErrorCode } from '@tsq/daemon/error-codes'
import { WATCH_PATH } from '@tsq/protocol'

import { CallError } from '../../jobs/call-error.ts'
import type { JobCalls } from '../../jobs/job-calls.ts'
import { parseWatchRequest } from '../../jobs/parse.ts'
import { JobWatches, type WatchHost } from '../../jobs/watching/job-watches.ts'
import type { OnSenderGone } from '../../jobs/watching/watchers.ts'
import { grantOf } from '../middleware/require-auth.ts'

/** Room for the most watches with the longest names and ids. */
const MAX_BODY_BYTES = 1024 * 1024

/** `POST /watch`. */
export function watchRoute(host: WatchHost, calls: JobCalls): Route {
  const watches = new JobWatches(host, calls)
  return {
    method: 'POST',
    path: WATCH_PATH,
    quiet: true,
    maxBodyBytes: MAX_BODY_BYTES,
    handle: async (request) => {
      if (request.url.length > WATCH_PATH.length + 1)
        throw new HttpError(400, 'UNSUPPORTED_ARG', {}, 'this route reads only its body')
      const given = parseWatchRequest(jsonIn(bodyText(request.body)))
      if (typeof given === 'string') throw new HttpError(400, 'INVALID_BODY', {}, given)
      try {
        const response = await watches.answer(given, grantOf(request), onEnd(request.raw.socket))
        return new HttpReply({ contentType: JSON_TYPE, body: JSON.stringify(response) })
      } catch (error) {
        if (!(error instanceof CallError)) throw error
        throw new HttpError(error.status, error.code as HttpErrorCode, {}, error.detail)
      }
    },
  }
}

function jsonIn(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

/** @param socket undefined in an embedded broker. */
function onEnd(socket: Socket | undefined): OnSenderGone | undefined {
  if (socket === undefined) return undefined
  return (close) => {
    socket.on('end', close).on('close', close)
    return () => void socket.off('end', close).off('close', close)
  }
}
