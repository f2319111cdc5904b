argument_specs:
  renew-certificates:
    short_description: Renewal of certificates
    options:
      renew_kubelets:
        type: bool
        default: true
        description: Also renew the certificates of kubelets that work, and restart them. Expired ones are always renewed.
      renew_confirm:
        type: bool
        default: false
        description: Renew the certificates without a prompt.
