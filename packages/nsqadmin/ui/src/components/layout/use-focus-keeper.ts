import { useEffect } from 'react'

/**
 * A browser drops the focus when its element is removed or disabled, as the button of a job that was
 * just cancelled is. This moves it to the nearest ancestor that is left, so that Tab goes on from there.
 */
export function useFocusKeeper(): void {
  useEffect(() => {
    let path: HTMLElement[] = []
    const remember = (event: FocusEvent): void => {
      path = event.composedPath().filter((one) => one instanceof HTMLElement)
    }
    const observer = new MutationObserver(() => {
      const [focused] = path
      if (focused === undefined || (focused.isConnected && !focused.matches(':disabled'))) return
      if (document.activeElement !== document.body && document.activeElement !== focused) return
      const nearest = path.slice(1).find((one) => one.isConnected && one.closest('main, dialog'))
      const next = nearest ?? document.querySelector('main')
      if (next === null) return
      if (!next.hasAttribute('tabindex')) next.tabIndex = -1
      next.focus({ preventScroll: true })
    })
    observer.observe(document.body, {
      subtree: true,
      childList: true,
      attributeFilter: ['disabled'],
    })
    addEventListener('focusin', remember)
    return () => {
      observer.disconnect()
      removeEventListener('focusin', remember)
    }
  }, [])
}
