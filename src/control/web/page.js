(() => {
  const interval = 5000;
  const schedule = () => setTimeout(refresh, interval);
  async function refresh() {
    // Do not replace the page while the tab is hidden or text is selected.
    if (document.hidden || String(getSelection())) return schedule();
    try {
      const response = await fetch(location.href, { cache: "no-store", signal: AbortSignal.timeout(2 * interval) });
      if (!response.ok) throw new Error(response.status);
      const next = new DOMParser().parseFromString(await response.text(), "text/html");
      document.querySelector("main").replaceChildren(...next.querySelector("main").childNodes);
      document.title = next.title;
      document.body.classList.remove("stale");
    } catch {
      const notice = document.getElementById("stale");
      notice.textContent = "Connection to vrrpd lost. This page is out of date. Retrying.";
      notice.hidden = false;
      document.title = document.title.replace(/^\w+/, "UNKNOWN");
      document.body.classList.add("stale");
    }
    schedule();
  }
  schedule();
})();
