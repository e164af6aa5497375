//! The claims of virtual servers on one entry of the IPVS table.

/// The owner of a claim: the index of a virtual server, and that of a real server within it.
pub(super) type Holder = (usize, usize);

/// The desired settings of one IPVS entry, by holder. The first claim is stored inline, since few of tens of
/// thousands of entries have a second.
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
    /// Sets the claim of `holder`, or withdraws it if `settings` is `None`.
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

    /// The claimed settings, oldest claim first.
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
