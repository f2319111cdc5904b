use super::*;

fn version(text: &str) -> Version {
    Version::parse(text).expect("a version")
}

fn earlier(versions: &[Version]) -> Vec<Earlier> {
    let cluster = |version: &Version| Earlier {
        name: "staging".to_owned(),
        version: *version,
        since: Timestamp::UNIX_EPOCH,
    };
    versions.iter().map(cluster).collect()
}

fn chosen(target: &str, own: &str, before: &[&str]) -> Result<Option<String>, String> {
    let before: Vec<_> = before.iter().map(|text| version(text)).collect();
    let target = TargetVersion::parse(target).expect("a target");
    let own = version(own);
    let chosen = choose(
        target,
        Versions { oldest: own, control_plane: own, newest: own },
        &earlier(&before),
    )
    .map_err(|obstacle| obstacle.to_string())?;
    Ok(chosen.map(|version| version.to_string()))
}

#[test]
fn first_wave_chooses_the_patch_for_all() {
    for target in ["1.33", "minor"] {
        assert_eq!(chosen(target, "1.32.3", &[]), Ok(None));
        assert_eq!(chosen(target, "1.32.3", &["1.33.5", "1.33.4"]), Ok(Some("1.33.4".to_owned())));
        assert_eq!(
            chosen(target, "1.32.3", &["1.33.5", "1.32.9"]),
            Err("staging runs 1.32.9, not 1.33".to_owned())
        );
    }
    assert_eq!(chosen("patch", "1.32.3", &["1.32.9"]), Ok(Some("1.32.9".to_owned())));
    assert_eq!(chosen("patch", "1.32.3", &["1.33.0"]), Ok(None));
    assert_eq!(
        chosen("1.33.5", "1.32.3", &["1.33.4"]),
        Err("staging runs 1.33.4, not 1.33.5".to_owned())
    );
}

#[test]
fn no_version_is_installed_before_earlier_waves_run_it() {
    let all = ["1.32.3", "1.32.9", "1.33.0", "1.33.4", "1.34.1"].map(version);
    let pairs = || {
        all.into_iter().flat_map(|low| {
            all.into_iter().filter(move |high| low <= *high).map(move |high| (low, high))
        })
    };
    let inexact = [
        TargetVersion::Patch,
        TargetVersion::NextMinor,
        TargetVersion::Minor(33),
        TargetVersion::Minor(34),
    ];

    for target in all.map(TargetVersion::Exact).into_iter().chain(inexact) {
        for ((oldest, newest), (low, high)) in
            pairs().flat_map(|own| pairs().map(move |other| (own, other)))
        {
            let own = Versions { oldest, control_plane: newest, newest };
            let case = format!("{target:?} for {own:?} after {low} and {high}");
            match choose(target, own, &earlier(&[high, low])) {
                Ok(Some(version)) => {
                    assert!(version <= low || version <= oldest, "{case}");
                    assert_eq!(version.minor, target.minor_for(own), "{case}");
                    let is_downgrade = version.minor == newest.minor && version < newest;
                    assert!(!is_downgrade || target == TargetVersion::Exact(version), "{case}");
                }
                Ok(None) => assert!(target.minor_for(own) < low.minor, "{case}"),
                Err(_) => assert!(target.minor_for(own) >= low.minor, "{case}"),
            }
        }
    }
}
