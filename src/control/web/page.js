(() => {
  const pause = 5000;
  const again = () => setTimeout(refresh, pause);
  async function refresh() {
    // Nobody looks, or somebody is about to copy something.
    if (document.hidden || String(getSelection())) return again();
    try {
      const answer = await fetch(location.href, { cache: "no-store", signal: AbortSignal.timeout(2 * pause) });
      if (!answer.ok) throw new Error(answer.status);
      const next = new DOMParser().parseFromString(await answer.text(), "text/html");
      document.title = next.title;
      document.querySelector("main").replaceChildren(...next.querySelector("main").childNodes);
      document.body.classList.remove("unheard");
    } catch {
      document.body.classList.add("unheard");
    }
    again();
  }
  again();
})();
