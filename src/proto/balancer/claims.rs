//! The settings that virtual servers request for a shared entry of the IPVS table. Each request is called a
//! claim.

/// Identifies a server that needs an IPVS entry: the index of a virtual server, and of a real server within
/// it.
pub(super) type Holder = (usize, usize);

/// The settings that each virtual or real server requests for one IPVS entry. The first request is stored
/// inline to save memory, since few entries have a second.
#[derive(Debug)]
pub(super) struct Claims<S> {
    first: Option<(Holder, S)>,
    others: Vec<(Holder, S)>,
}

impl<S> Default for Claims<S> {
    fn default() -> Self {
        Self { first: None, others: Vec::new() }
    }
}

impl<S> Claims<S> {
    /// Sets the settings that one virtual or real server requests for the IPVS entry. `None` withdraws its
    /// request.
    pub(super) fn set(&mut self, holder: Holder, settings: Option<S>) {
        let Some(settings) = settings else { return self.remove(holder) };
        let mut all = self.first.iter_mut().chain(&mut self.others);
        if let Some((_, before)) = all.find(|(known, _)| *known == holder) {
            *before = settings;
        } else if self.first.is_none() {
            self.first = Some((holder, settings));
        } else {
            self.others.push((holder, settings));
        }
    }

    fn remove(&mut self, holder: Holder) {
        self.others.retain(|(known, _)| *known != holder);
        if self.first.as_ref().is_some_and(|(known, _)| *known == holder) {
            self.first = (!self.others.is_empty()).then(|| self.others.remove(0));
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.first.is_none()
    }

    /// Iterates over the requested settings of this IPVS entry, oldest request first.
    pub(super) fn iter(&self) -> impl Iterator<Item = &S> {
        self.first.iter().chain(&self.others).map(|(_, settings)| settings)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn oldest_claim_stays_first_until_it_is_withdrawn() {
        let mut wanted = Claims::default();
        let all = |wanted: &Claims<char>| wanted.iter().collect::<String>();
        let steps = [
            ((0, 1), Some('a'), "a"),
            ((0, 2), Some('b'), "ab"),
            ((1, 0), Some('c'), "abc"),
            ((0, 1), Some('d'), "dbc"),
            ((0, 1), None, "bc"),
            ((7, 7), None, "bc"),
            ((1, 0), None, "b"),
            ((0, 2), None, ""),
        ];
        for (holder, settings, want) in steps {
            wanted.set(holder, settings);
            assert_eq!((all(&wanted).as_str(), wanted.is_empty()), (want, want.is_empty()), "{holder:?}");
        }
    }
}
