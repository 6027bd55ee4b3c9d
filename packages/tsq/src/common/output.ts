import { boolean, StatusLine } from '@tsq/daemon'
import { currentIo } from '@tsq/daemon/command'
import { formatSize } from '@tsq/protocol'

export const json = boolean({ flag: 'json', default: false, doc: 'print JSON' })

type OnProgress = (progress: { topic: string; doneBytes: number; totalBytes: number }) => void

/** Shows the progress of `work` on the terminal, if there is one. */
export function withProgress<T>(work: (onProgress: OnProgress) => Promise<T>): Promise<T> {
  const line = new StatusLine(currentIo().stderr)
  return work(({ topic, doneBytes, totalBytes }) => {
    const percent = totalBytes === 0 ? 100 : Math.floor((doneBytes / totalBytes) * 100)
    line.show(`${percent} %  ${formatSize(doneBytes)} of ${formatSize(totalBytes)}  ${topic}`)
  }).finally(() => line.clear())
}

/** `1 topic`, `2000 topics`: without digit grouping, because scripts read these numbers. */
export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}

/** Replaces control characters, so that a message or a server cannot inject terminal escape sequences. */
export function printable(text: string): string {
  return text.replaceAll(/\p{C}/gu, '·')
}

/** Like {@link printable}, for a value that the reader may compare or copy. Inside the quotes of a filter, the escapes mean the same text. */
export function escaped(value: string): string {
  return value.replaceAll(/\p{C}/gu, (one) => one.split('').map(escapeOf).join(''))
}

function escapeOf(unit: string): string {
  return `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`
}
