import { execFile } from 'node:child_process'
import { promisify } from 'node:util'

import type { Page } from 'playwright-core'

import { ToolMissingError } from '../../../build.ts'

export const run = promisify(execFile)

/** @throws {ToolMissingError} */
export async function requireProgram(name: string): Promise<void> {
  await run(name, ['--version']).catch((cause: unknown) => {
    throw new ToolMissingError(`${name} is not on the PATH`, { cause })
  })
}

/** The last one logs in before the recording begins. */
export const USERS = ['anna', 'ben', 'cleo']
export const passwordOf = (user: string): string => `password of ${user}`

export interface Server extends AsyncDisposable {
  readonly port: number
}

/** A change of the responses to some requests. */
export interface Regression {
  /** Matches the method and the path. */
  readonly request: RegExp
  readonly text: string | RegExp
  readonly replacement: string
}

/** A real application with a snapshot of its data. */
export interface Site {
  /** Added to the guide's command. */
  readonly rules: readonly string[]
  readonly regressions: readonly Regression[]
  accountOf(user: string): object
  /** Starts it on a copy of the snapshot. @param folder empty, for that copy */
  serve(folder: string): Promise<Server>
  logIn(page: Page, user: string): Promise<void>
  /** A few reads. */
  browse(page: Page): Promise<void>
  /** A whole visit, from the login on. */
  use(page: Page, user: string): Promise<void>
}

/** Clicks, and waits for the next page. */
export async function follow(page: Page, selector: string): Promise<void> {
  await Promise.all([page.waitForEvent('load'), page.locator(selector).first().click()])
}

export async function download(page: Page, url: string): Promise<void> {
  await page.evaluate(async (from) => {
    const response = await fetch(from)
    if (!response.ok) throw new Error(`${from}: ${response.status}`)
    await response.arrayBuffer()
  }, url)
}
