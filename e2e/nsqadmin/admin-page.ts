import assert from 'node:assert/strict'
import path from 'node:path'

import { until } from '@tsq/testing'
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
    if (folder)
      await this.#page.screenshot({ path: path.join(folder, `${name}.png`), fullPage: true })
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

  /** Waits until nsqadmin has sampled the queue, and opens its page. */
  async openQueue(name: string, rest = ''): Promise<void> {
    await until(`${name} is a queue`, async () => {
      const response = await fetch(`http://${this.#address}/api/summary/queues`)
      return (await response.text()).includes(`"topic":"${name}"`)
    })
    await this.open(`/topics/${name}/workers${rest}`)
  }

  async search(text: string): Promise<void> {
    await this.#page.getByRole('searchbox').fill(text)
    await this.#page.getByRole('searchbox').press('Enter')
  }

  button(name: string): Locator {
    return this.#page.getByRole('button', { name, exact: true })
  }

  dialog(): Locator {
    return this.#page.getByRole('dialog')
  }

  /** Presses the button of the dialog, expects the change to be done, and closes it. */
  async confirm(verb: string): Promise<void> {
    const dialog = this.dialog()
    await dialog.getByRole('button', { name: verb, exact: true }).click()
    await dialog.getByRole('button', { name: 'Close' }).waitFor()
    assert.equal(await dialog.locator('[data-status=done]').count(), 1, await dialog.innerText())
    await dialog.getByRole('button', { name: 'Close' }).click()
    await dialog.waitFor({ state: 'detached' })
  }
}
