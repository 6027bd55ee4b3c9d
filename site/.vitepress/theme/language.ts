// Shows the language that the reader chose last in every group of tabs, also on other pages and at the next visit.

import { inBrowser, onContentUpdated } from 'vitepress'

const STORAGE_KEY = 'tsq-language'

export function rememberLanguage(): void {
  if (!inBrowser) return
  onContentUpdated(() => showLanguage(localStorage.getItem(STORAGE_KEY)))
  window.addEventListener('change', ({ target }) => {
    if (!(target instanceof HTMLInputElement) || !target.matches('.vp-code-group input')) return
    const label = target.labels![0]!
    const { top } = label.getBoundingClientRect()
    showLanguage(label.textContent)
    // Groups further up change their height, which would move the chosen tab away from the pointer.
    window.scrollBy(0, label.getBoundingClientRect().top - top)
    localStorage.setItem(STORAGE_KEY, label.textContent)
  })
}

/** A group that lacks the language stays as it is. */
function showLanguage(language: string | null): void {
  for (const group of document.querySelectorAll('.vp-code-group')) {
    const tabs = [...group.querySelectorAll<HTMLInputElement>('.tabs input')]
    const chosen = tabs.findIndex((tab) => tab.labels![0]!.textContent === language)
    if (chosen === -1) continue
    tabs[chosen]!.checked = true
    for (const [i, block] of group.querySelectorAll('.blocks > *').entries()) {
      block.classList.toggle('active', i === chosen)
    }
  }
}
