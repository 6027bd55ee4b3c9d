import assert from 'node:assert/strict'
import path from 'node:path'

import type { Locator, Page } from 'playwright-core'

import { axeViolations } from './browser.ts'

const DEVICES = { phone: { width: 390, height: 844 }, desk: { width: 1280, height: 800 } }

/** Uses a page of nsqadmin as a person does. */
export class AdminPage {
  readonly #page: Page
  readonly #address: string

  /** @param address of nsqadmin, `host:port`. */
  constructor(page: Page, address: string) {
    this.#page = page
    this.#address = address
  }

  /** No test compares screenshots, so they are taken only if TSQ_SCREENSHOTS names a folder. */
  async shoot(name: string): Promise<void> {
    const folder = process.env['TSQ_SCREENSHOTS']
    if (folder) await this.#page.screenshot({ path: path.join(folder, `${name}.png`) })
  }

  /** Checks the current page at phone and desktop sizes, in dark and light mode. */
  async inspect(name: string): Promise<void> {
    const page = this.#page
    for (const [device, viewport] of Object.entries(DEVICES)) {
      await page.setViewportSize(viewport)
      for (const colorScheme of ['dark', 'light'] as const) {
        await page.emulateMedia({ colorScheme })
        await this.shoot(`${name}-${device}-${colorScheme}`)
        assert.deepEqual(await axeViolations(page), [], `${name}, ${device}, ${colorScheme}`)
      }
      const width = await page.evaluate<number>('document.documentElement.scrollWidth')
      assert.ok(width <= viewport.width, `${name} is ${width} px wide on a ${device}`)
    }
  }

  async open(url: string): Promise<void> {
    await this.#page.goto(`http://${this.#address}${url}`)
    await this.#page.locator('h1').waitFor()
  }

  button(name: string): Locator {
    return this.#page.getByRole('button', { name, exact: true })
  }

  dialog(): Locator {
    return this.#page.getByRole('dialog')
  }

  /** Presses the button of the dialog, waits for `nodes` results or more, and closes it. */
  async confirm(verb: string, nodes: number): Promise<void> {
    const dialog = this.dialog()
    await dialog.getByRole('button', { name: verb, exact: true }).click()
    await dialog.getByText('Done: ').waitFor()
    assert.ok((await dialog.getByRole('listitem').count()) >= nodes)
    assert.equal(await dialog.getByText('failed', { exact: true }).count(), 0)
    await dialog.getByRole('button', { name: 'Close' }).click()
    await dialog.waitFor({ state: 'detached' })
  }
}
