import { appendFileSync } from 'node:fs'

/** Appends a line with the time to `<name>.log`. */
export function logTo(name: string, text: string): void {
  appendFileSync(`${name}.log`, `${new Date().toISOString()} ${text}\n`)
}

export function log(text: string): void {
  logTo('timeline', text)
}
