// What a worker reports of a job besides its end, and how it learns that the job must stop.
// See docs/reference/results.md.

/** The largest result, as JSON. It is no flag, because a result may reach any node of a cluster. */
export const MAX_RESULT_BYTES = 1024 * 1024
/** The largest progress, as JSON. */
export const MAX_PROGRESS_BYTES = 4096

/**
 * What a handler has returned: JSON text, which is empty if the handler has returned nothing, or else
 * the reason why its value cannot be stored.
 */
export type HandlerResult =
  | { readonly json: string; readonly error?: undefined }
  | { readonly json?: undefined; readonly error: string }

/** Begins the response frame that says, with `yes` or `no`, whether the channel keeps results. */
export const RESPONSE_KEEPS_RESULTS = 'KEEPS_RESULTS '
/** Begins the response frame that names a renewed lease whose job is cancelled. */
export const RESPONSE_STOP = 'STOP '
/** The parameter of FIN_EXT whose body is a reason, and not a result. */
export const RESULT_FAILED = 'failed'

/** Returns why a result or a progress is too large, if it is. */
export function sizeProblem(kind: 'result' | 'progress', json: string): string | undefined {
  const limit = kind === 'result' ? MAX_RESULT_BYTES : MAX_PROGRESS_BYTES
  if (3 * json.length <= limit) return undefined
  const bytes = Buffer.byteLength(json)
  if (bytes <= limit) return undefined
  return `the ${kind} has ${bytes} bytes as JSON, and the limit is ${limit}; store it elsewhere, and report its address`
}

/** FIN_EXT lease [failed] LF size(int32) text */
export function encodeFinExt(lease: string, { json, error }: HandlerResult): Buffer {
  return error === undefined
    ? withText(`FIN_EXT ${lease}\n`, json)
    : withText(`FIN_EXT ${lease} ${RESULT_FAILED}\n`, error)
}

/** PROGRESS lease LF size(int32) json */
export function encodeProgress(lease: string, json: string): Buffer {
  return withText(`PROGRESS ${lease}\n`, json)
}

function withText(line: string, text: string): Buffer {
  const bytes = Buffer.byteLength(text)
  const command = Buffer.allocUnsafe(line.length + 4 + bytes)
  command.write(text, command.writeInt32BE(bytes, command.write(line, 'latin1')))
  return command
}
