import type { Admin } from './admin.ts'
import { AdminError } from './error.ts'

/** What `Queue` stores of a job's options. A worker may have no handler for a job without its name. */
export const JOB_HEADERS = ['name', '##priority', '##max_attempts', '##retry', '##max_run_time']

/**
 * Reads the options of the job with this id, for an operator's replacement of its data. That needs
 * the permission to subscribe and the replacement does not, so a refusal is only a warning.
 */
export async function jobHeadersOf(
  admin: Admin,
  topic: string,
  publishId: string,
): Promise<{ headers: Record<string, string>; warnings: string[] }> {
  try {
    const { headers = {} } = await admin.findMessage(topic, { publishId }, { maxBytes: 1 })
    const kept = JOB_HEADERS.filter((name) => Object.hasOwn(headers, name))
    return {
      headers: Object.fromEntries(kept.map((name) => [name, String(headers[name])])),
      warnings: [],
    }
  } catch (error) {
    if (!(error instanceof AdminError)) throw error
    const why = `a job's name, priority, retries and limit on run time are not kept, because it could not be read: ${error.message}`
    return { headers: {}, warnings: error.code === 'MESSAGE_NOT_FOUND' ? [] : [why] }
  }
}
