// How verbs print the progress and the result of a job.

import type { JobReports } from '@tsq/admin/api'
import { parseJson } from '@tsq/daemon/json'

import { escaped } from './output.ts'

const SHOWN_CHARACTERS = 200

/** The same JSON value, safe for a terminal. It is not parsed, so its numbers keep their digits. */
export function oneLine(json: string): string {
  return escaped(json.replaceAll(/[\t\n\r]/g, ''))
}

/** The lines below a job in a listing. */
export function reportLines({ progressJson, resultJson, resultError }: JobReports): string[] {
  return [
    ...(progressJson ? [`    progress: ${previewOf(progressJson)}`] : []),
    ...(resultJson ? [`    result: ${previewOf(resultJson)}`] : []),
    ...(resultError === undefined ? [] : [`    the result was not stored: ${resultError}`]),
  ]
}

/** For `--json`: the values `progress` and `result`, in place of their texts. */
export function withJsonReports<T extends JobReports>({
  progressJson,
  resultJson,
  ...rest
}: T): Omit<T, 'progressJson' | 'resultJson'> {
  return { ...rest, ...fieldOf('progress', progressJson), ...fieldOf('result', resultJson) }
}

function fieldOf(name: string, json: string | undefined): object {
  if (!json) return {}
  try {
    return { [name]: parseJson(json) }
  } catch {
    // What one worker has sent must not hide the other jobs of a list.
    return { [`${name}Json`]: json }
  }
}

function previewOf(json: string): string {
  const whole = oneLine(json)
  return whole.length > SHOWN_CHARACTERS ? `${whole.slice(0, SHOWN_CHARACTERS)}…` : whole
}
