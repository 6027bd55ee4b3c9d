// The names of a topic's files.

import os from 'node:os'

import { strftime } from '@tsq/daemon'

import { FatalError } from '../common/fatal-error.ts'
import { EXTENSIONS } from './compression.ts'
import { compressionOf, type NsqToFileOptions } from './options.ts'

/** Formats `--datetime-format`. Like NSQ's, it leaves other codes than these as they are. */
export function formatDatetime(format: string, date: Date): string {
  return strftime(format, date, 'local', 'YymdHIMSpBbAaZz%')
}

const REV = '<REV>'

/**
 * Generates the file names of one topic. `<DATETIME>` becomes the current time, and `<REV>` a number that makes names
 * unique.
 */
export class FileNames {
  /** Only `<DATETIME>` and `<REV>` are still to be filled in. */
  readonly #format: string
  readonly #datetimeFormat: string
  #second = -1
  #current = ''

  /** @throws {FatalError} when two files could get the same name. */
  constructor(topic: string, options: NsqToFileOptions, hostname = os.hostname()) {
    let format = options.filenameFormat
    if (needsRevision(options)) {
      if (!format.includes(REV)) {
        const when = 'when gzip, rotation, or work dir enabled'
        throw new FatalError(`missing <REV> in --filename-format ${when}`)
      }
    } else {
      format = format.replaceAll(REV, '')
    }
    if (leavesFolder(format, topic))
      throw new FatalError(`topic ${topic} is not a valid directory name`)
    // Replaced by functions, so that $ in the values has no special meaning.
    format = format
      .replaceAll('<TOPIC>', () => topic)
      .replaceAll('<HOST>', () => hostIdentifier(options.hostIdentifier, hostname))
      .replaceAll('<PID>', String(process.pid))
    const extension = EXTENSIONS[compressionOf(options)]
    this.#format = format.endsWith(extension) ? format : `${format}${extension}`
    this.#datetimeFormat = options.datetimeFormat
  }

  /**
   * The name at a given time, with `<REV>` still in it. Called for every message, so it is computed once a second.
   */
  at(nowMs: number): string {
    const second = Math.floor(nowMs / 1_000)
    if (second !== this.#second) {
      this.#second = second
      const datetime = formatDatetime(this.#datetimeFormat, new Date(nowMs))
      this.#current = this.#format.replaceAll('<DATETIME>', () => datetime)
    }
    return this.#current
  }
}

/** Fills in `<REV>`: `-000000`, `-000001` … */
export function withRevision(name: string, revision: number): string {
  return name.replaceAll(REV, `-${String(revision).padStart(6, '0')}`)
}

/** Whether several files may need the same name. */
function needsRevision(options: NsqToFileOptions): boolean {
  return (
    compressionOf(options) !== 'none' ||
    options.rotateSize > 0 ||
    options.rotateIntervalMs > 0 ||
    workDirOf(options) !== options.outputDir
  )
}

export function workDirOf({ workDir, outputDir }: NsqToFileOptions): string {
  return workDir === '' ? outputDir : workDir
}

/** Whether a topic called `..` would lead `<TOPIC>/…` out of the folder. */
function leavesFolder(format: string, topic: string): boolean {
  const parts = format.split('/').filter((part) => part.includes('<TOPIC>'))
  return parts.some((part) => /^\.\.?$/.test(part.replaceAll('<TOPIC>', () => topic)))
}

function hostIdentifier(identifier: string, hostname: string): string {
  const shortName = hostname.split('.')[0] ?? hostname
  if (identifier === '') return shortName
  return identifier
    .replaceAll('<SHORT_HOST>', () => shortName)
    .replaceAll('<HOSTNAME>', () => hostname)
}
