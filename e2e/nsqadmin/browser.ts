// A headless Chromium, and the checks for every page.

import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import path from 'node:path'

import { missingTool } from '@tsq/testing'
import { type Browser, chromium, type Page } from 'playwright-core'

/** The headless shell comes first, because the full browser also draws its own windows, even when headless. */
const NAMES = [
  'chromium-headless-shell',
  'chromium',
  'chromium-browser',
  'google-chrome',
  'google-chrome-stable',
]

function chromiumPath(): string | undefined {
  if (process.env['CHROMIUM_PATH']) return process.env['CHROMIUM_PATH']
  const folders = (process.env['PATH'] ?? '').split(path.delimiter)
  return NAMES.flatMap((name) => folders.map((folder) => path.join(folder, name))).find((file) =>
    existsSync(file),
  )
}

/** Returns the `skip` reason if browser tests cannot run here, otherwise false. */
export function browserMissing(): string | false {
  if (chromiumPath() !== undefined) return false
  return missingTool('Chromium', 'apt-get install chromium, or set CHROMIUM_PATH')
}

export function launchBrowser(moreFlags: readonly string[] = []): Promise<Browser> {
  const executablePath = chromiumPath()
  assert.ok(executablePath, 'no Chromium found: apt-get install chromium, or set CHROMIUM_PATH')
  const flags = ['--disable-gpu', '--disable-dev-shm-usage', ...moreFlags]
  // Chromium's sandbox does not run as root, the usual user in containers.
  if (process.getuid?.() === 0) flags.push('--no-sandbox')
  return chromium.launch({ executablePath, args: flags })
}

/** All errors inside a page: exceptions and console errors. */
export function watchErrors(page: Page): string[] {
  const errors: string[] = []
  page.on('pageerror', (error) => errors.push(error.message))
  page.on('console', (message) => {
    const isRefusal = message.text().startsWith('Failed to load resource')
    if (message.type() === 'error' && !isRefusal) errors.push(message.text())
  })
  return errors
}

const axe = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8')

interface Violation {
  readonly id: string
  readonly nodes: readonly { readonly html: string; readonly failureSummary: string }[]
}

/** The axe violations of the current page. With 'colours', only the colour rules are checked. */
export async function axeViolations(
  page: Page,
  what: 'all' | 'colours' = 'all',
): Promise<string[]> {
  // Through the debugger, because the page's content security policy blocks injected scripts.
  if (!(await page.evaluate('Boolean(window.axe)'))) await page.evaluate(axe)
  const rules = what === 'all' ? '{}' : "{ runOnly: ['color-contrast'] }"
  const violations = await page.evaluate<readonly Violation[]>(
    `axe.run(${rules}).then(({ violations }) => violations)`,
  )
  return violations.map(
    ({ id, nodes: [first] }) => `${id}: ${first?.html}\n${first?.failureSummary}`,
  )
}
