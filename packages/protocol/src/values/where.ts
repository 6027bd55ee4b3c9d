import { filterWarnings, pointerWarning, valueWarning } from './filter-warnings.ts'
import { typographyHint } from './typography.ts'

const MAX_SHOWN = 80
/** The first half of `!=`, `>=` and the like, or a space before `=`. */
const DOUBTFUL_PATH = /[\s!<>^*:]$/
/** The second half of `==`, `=>` or `=~`, spaces, single quotes, a wildcard, a list, or a second condition. */
const DOUBTFUL_VALUE =
  /^[\s=<>~!'*%]|[\s*]$|json:\/|&&|\|\||\s(?:and|or)\s[^\s=]+ ?=|^[([][^,]*,.*[)\]]$/i

/**
 * Says how a filter `json:/path=value` is read, if it looks like another syntax. Such a filter is valid, since names and
 * values may contain any character. A value in double quotes is taken to be meant literally.
 */
export function whereWarnings(where = ''): string[] {
  const equals = where.indexOf('=')
  if (equals === -1) return filterWarnings(where)
  const path = where.slice('json:'.length, equals)
  const value = where.slice(equals + 1)
  const unquoted = /^"(?:[^"\\]|\\.)*"$/.test(value) ? '' : value
  const hint = typographyHint(path + unquoted)
  if (hint === '' && !DOUBTFUL_PATH.test(path) && !DOUBTFUL_VALUE.test(unquoted)) {
    if (unquoted !== value) return []
    return [pointerWarning(path), valueWarning(value)].filter((one) => one !== undefined)
  }
  return [
    `the filter looks for the exact value ${shown(value)} at ${shown(path)}${hint}: only one json:/path=value is understood, without other operators or spaces around "=". For more, use only "in" and "not in", as in json:/path not in a,b*`,
  ]
}

function shown(text: string): string {
  return JSON.stringify(text.slice(0, MAX_SHOWN))
}
