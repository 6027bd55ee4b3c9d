// Lines as Go's log package writes them: `2026/01/31 07:47:37 TEXT`, local time, on standard error.

import type { Logger } from '@tsq/client'
import { standardLog, strftime } from '@tsq/daemon'

/** Erases a status line on the current line of the terminal. */
const CLEAR_LINE = '\r\u001B[K'

/** Logs a line of the program itself. */
export function logLine(text: string): void {
  logPlain(lineOf(text))
}

/** Logs text as it is, without a time. It must end with a newline. */
export function logPlain(text: string): void {
  const output = standardLog()
  output.write(text, lineOf)
  // At once, to keep the order of lines and messages on a terminal.
  output.flush()
}

function lineOf(text: string): string {
  const start = process.stderr.isTTY ? CLEAR_LINE : ''
  return `${start}${strftime('%Y/%m/%d %H:%M:%S', new Date(), 'local')} ${oneLine(text)}\n`
}

let instances = 0

/**
 * The logger of a consumer or producer: `… INF    1 [topic/channel] subscribed at host:4150`. The number identifies the
 * client within the process. Debug lines are omitted.
 *
 * @param subject `topic/channel` of a consumer; a producer has none.
 */
export function libraryLogger(subject?: string): Logger {
  instances += 1
  const instance = String(instances).padStart(3)
  const about = subject === undefined ? '' : ` [${subject}]`
  const write = (level: string, text: string): void =>
    logLine(`${level.padEnd(4)} ${instance}${about} ${text}`)
  return {
    debug: () => {},
    info: (text) => write('INF', text),
    warn: (text) => write('WRN', text),
    error: (text) => write('ERR', text),
  }
}

/** Keeps text sent by a peer from forging lines or controlling a terminal. */
function oneLine(text: string): string {
  return text.replace(
    // eslint-disable-next-line no-control-regex
    /[\u0000-\u0008\u000a-\u001f\u007f-\u009f]/g,
    (char) => `\\x${char.charCodeAt(0).toString(16).padStart(2, '0')}`,
  )
}
